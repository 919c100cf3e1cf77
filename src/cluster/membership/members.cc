#include "cluster/membership/members.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/records/key_names.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/status/condition.h"

namespace hansa::cluster {

Result<std::unique_ptr<Members>> Members::open(meta::MetadataStore& store, catalog::Catalog& catalog, io::NodeId self) {
  std::unique_ptr<Members> members(new Members(catalog, std::move(self)));
  HANSA_TRY(const meta::Revision revision, catalog.revision());
  const auto listener = [raw = members.get()](const meta::ChangeSet& set) { raw->note(set); };
  HANSA_TRY(members->subscription_, store.follow(revision, listener));
  return members;
}

void Members::note(const meta::ChangeSet& set) {
  const MutexLock guard(outdated_mutex_);
  if (set.more) outdated_.all = true;
  for (const meta::Change& change : set.changes) {
    const std::string_view key = change.now.key;
    if (key.starts_with(catalog::key_name::node) || key == catalog::keys::layout) {
      outdated_.all = true;
    } else if (key.starts_with(catalog::key_name::liveness) || key.starts_with(catalog::key_name::watermark)) {
      outdated_.members.emplace(key.substr(key.find('/') + 1));
    }
  }
}

Members::Outdated Members::take_outdated() const {
  const MutexLock guard(outdated_mutex_);
  return std::exchange(outdated_, {});
}

Result<MemberState> member_state(catalog::Snapshot& view, catalog::Member entry, const catalog::ClusterLayout& layout) {
  MemberState state;
  state.id = io::NodeId(entry.id);
  state.in_layout = std::ranges::find(layout.members, entry.id) != layout.members.end();
  HANSA_TRY(const auto alive, view.alive(entry.id));
  state.alive = alive.has_value();
  if (alive) {
    state.load = {.requests = alive->record.requests,
                  .uploads = alive->record.uploads,
                  .disk_total = alive->record.disk_total,
                  .disk_available = alive->record.disk_available,
                  .applied = alive->record.applied,
                  .missing = alive->record.missing,
                  .missing_bytes = alive->record.missing_bytes,
                  .backfilled_bytes = alive->record.filled_bytes,
                  .seconds_left = alive->record.seconds_left,
                  .sent = alive->record.sent,
                  .received = alive->record.received,
                  .full = alive->record.full,
                  .surplus = alive->record.surplus,
                  .surplus_bytes = alive->record.surplus_bytes};
  }
  HANSA_TRY(auto watermark, view.watermark(entry.id));
  if (watermark) state.watermark = std::make_shared<const catalog::ReplicationWatermark>(std::move(watermark->record));
  state.record = std::move(entry.record);
  return state;
}

Result<MemberList> Members::load_all() const {
  HANSA_TRY(auto view, catalog_.snapshot());
  HANSA_TRY(const auto layout, view.layout());
  HANSA_TRY(auto nodes, view.nodes());
  const catalog::ClusterLayout none;
  std::vector<MemberState> out;
  for (auto& entry : nodes) {
    if (entry.record.state == catalog::NodeState::gone) continue;
    HANSA_TRY(auto state, member_state(view, std::move(entry), layout ? layout->record : none));
    out.push_back(std::move(state));
  }
  return MemberList(std::move(out));
}

// The view may already have a later change to a node record or the layout. The feed then reports it next.
Result<MemberList> Members::load_some(const MemberList& previous, const std::set<std::string>& ids) const {
  HANSA_TRY(auto view, catalog_.snapshot());
  HANSA_TRY(const auto layout, view.layout());
  const catalog::ClusterLayout none;
  std::vector<MemberState> out(previous.begin(), previous.end());
  for (MemberState& member : out) {
    if (!ids.contains(member.id.value())) continue;
    HANSA_TRY(auto node, view.node(member.id.value()));
    if (!node) continue;
    catalog::Member entry{member.id.value(), std::move(node->record), node->mod};
    HANSA_TRY(member, member_state(view, std::move(entry), layout ? layout->record : none));
  }
  return MemberList(std::move(out));
}

MemberList Members::members() const {
  const MemberList listed = members_in_view();
  const auto is_only_late = [this](const MemberState& member) { return is_alive_without_lease(member); };
  if (std::ranges::none_of(listed, is_only_late)) return listed;
  std::vector<MemberState> members(listed.begin(), listed.end());
  for (MemberState& member : members) member.alive |= is_only_late(member);
  return MemberList(std::move(members));
}

bool Members::is_alive_without_lease(const MemberState& member) const {
  const HeartbeatMonitor* const heartbeats = heartbeats_;
  if (member.alive || heartbeats == nullptr || !heartbeats->is_running(member.id, member.record.boot)) return false;
  const auto condition = heartbeats->condition_of(member.id);
  return condition != nullptr && !condition->lacks(Ability::read_metadata) && !avoids(member.id);
}

MemberList Members::members_in_view() const {
  const MutexLock guard(mutex_);
  const Outdated outdated = take_outdated();
  if (loaded_ && !outdated.all && outdated.members.empty()) return members_;
  auto fresh = loaded_ && !outdated.all ? load_some(members_, outdated.members) : load_all();
  loaded_ = fresh.has_value();
  if (!fresh) return members_;
  members_ = *std::move(fresh);
  return members_;
}

}  // namespace hansa::cluster
