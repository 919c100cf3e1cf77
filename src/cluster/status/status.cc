#include "cluster/status/status.h"

#include <algorithm>

#include "base/json.h"
#include "catalog/plan/format_plan.h"
#include "catalog/plan/read_only.h"
#include "cluster/membership/members.h"
#include "cluster/membership/own_record.h"
#include "cluster/speed/speed_rule.h"
#include "cluster/status/avoided_peers.h"

namespace hansa::cluster {
namespace {

std::optional<answers::MemberWatermark> watermark_of(const StatusInput& input, const MemberFigures& member) {
  if (!member.watermark) return std::nullopt;
  answers::MemberWatermark out{.exceptions = member.watermark->exceptions.size(),
                               .full = member.state.alive && is_full(input, member)};
  if (!member.watermark->at.empty()) std::tie(out.layout, out.revision) = *member.watermark->at.rbegin();
  for (const oci::Digest& digest : member.watermark->exceptions) {
    if (out.exception_digests.size() == shown_digests) break;
    out.exception_digests.push_back(digest.text());
  }
  return out;
}

answers::MemberRepair repair_of(const MemberFigures& member) {
  const MemberLoad load = member.state.alive ? member.state.load : MemberLoad();
  return {.pending = load.missing,
          .scanning = member.state.alive && member.scanning,
          .pending_bytes = load.missing_bytes,
          .fetched_bytes = load.backfilled_bytes,
          .surplus = load.surplus,
          .surplus_bytes = load.surplus_bytes,
          .seconds_left = load.seconds_left};
}

answers::MemberDownloads downloads_of(const MemberFigures& member) {
  const io::Backlog backlog = member.state.alive ? member.backlog : io::Backlog();
  return {.running = backlog.running,
          .waiting = backlog.waiting,
          .cut = member.state.alive ? member.cut_downloads : 0,
          .pending_bytes = backlog.bytes_to_go,
          .link_full = backlog.is_link_full(),
          .short_of_cpu = backlog.short_of_cpu};
}

std::optional<answers::MemberShare> share_of(const StatusInput& input, const std::string& id) {
  if (input.layout.replicas == catalog::all_replicas || input.blobs.shares.empty()) return std::nullopt;
  const auto found = input.blobs.shares.find(id);
  const Share share = found == input.blobs.shares.end() ? Share() : found->second;
  return answers::MemberShare{.blobs = share.blobs, .bytes = share.bytes};
}

void add_condition(answers::Member& out, const MemberFigures& member) {
  for (const auto& [resource, others] : member.speed.slow) out.slow.emplace_back(kind_of(resource).name);
  for (const auto& [resource, latency] : member.speed.latencies) {
    out.latencies_ms.emplace(kind_of(resource).name, std::chrono::duration<double, std::milli>(latency).count());
  }
  out.slow_reason = slow_cause(member.speed);
  if (!member.condition) {
    if (!member.state.alive) out.ready = false;
    return;
  }
  out.ready = member.condition->ready;
  out.unready_reason = member.condition->reason;
  for (const auto& [ability, state] : member.condition->abilities) {
    if (!state.error.empty()) out.faults.emplace(to_string(ability), state.error);
  }
}

answers::Member member_of(const StatusInput& input, const MemberFigures& member) {
  const MemberState& state = member.state;
  const MayStop stop = may_stop(state.id.value(), input);
  answers::Member out{.id = state.id.value(),
                      .name = input.names.of(state.id.value()),
                      .url = state.record.addresses.client,
                      .peer = state.record.addresses.peer,
                      .role = input.bucket ? "stateless" : state.record.role_name(),
                      .state = state.record.state_name(),
                      .alive = state.alive,
                      .version = state.record.version,
                      .format = state.record.format,
                      .disk_total = state.load.disk_total,
                      .disk_available = state.load.disk_available,
                      .requests = state.load.requests,
                      .uploads = state.load.uploads,
                      .sent = state.load.sent,
                      .received = state.load.received,
                      .downloads = downloads_of(member),
                      .applied = state.load.applied,
                      .lag = input.newest - std::min(input.newest, state.load.applied),
                      .may_stop = stop.may,
                      .may_stop_reason = input.names.in_text(stop.reason)};
  add_condition(out, member);
  if (input.bucket) return out;
  out.in_layout = state.in_layout;
  out.zone = state.record.attributes.zone;
  out.weight = state.record.attributes.weight;
  out.disk_full = state.load.full;
  out.share.emplace(share_of(input, state.id.value()));
  out.watermark.emplace(watermark_of(input, member));
  out.repair = repair_of(member);
  return out;
}

answers::Voters voters_of(const StatusInput& input) {
  answers::Voters voters = input.voters;
  if (!voters.members || !voters.degraded) return voters;
  for (answers::Voter& voter : *voters.members) voter.name = input.names.of(voter.node);
  for (std::string& sentence : *voters.degraded) sentence = input.names.in_text(sentence);
  return voters;
}

answers::RecentTraffic history_of(const StatusInput& input) {
  answers::RecentTraffic out{.step_seconds = std::chrono::duration_cast<std::chrono::seconds>(history_step).count()};
  for (const auto& member : input.history)
    out.members.push_back({.id = member.id, .sent = member.sent, .received = member.received});
  return out;
}

std::vector<answers::AvoidedPeer> avoided_members(const StatusInput& input) {
  std::map<std::string, io::Avoidances> by_member;
  for (const MemberFigures& member : input.members) {
    for (const auto& [id, causes] : member.avoided) {
      by_member[input.names.of(member.state.id.value())].emplace(input.names.of(id), causes);
    }
  }
  return describe_avoidances(by_member);
}

Result<MemberFigures> figures_of(catalog::Snapshot& view, catalog::Member entry, const catalog::ClusterLayout& layout) {
  MemberFigures figures;
  HANSA_TRY(figures.state, member_state(view, std::move(entry), layout));
  if (figures.state.watermark) figures.watermark = *figures.state.watermark;
  HANSA_TRY(const AliveHints hints, read_hints(view, figures.state.id.value()));
  figures.scanning = hints.scanning;
  return figures;
}

}  // namespace

Result<StatusInput> status_input(catalog::Snapshot& view, std::string cluster, std::string self) {
  StatusInput input;
  input.cluster = std::move(cluster);
  input.self = std::move(self);
  input.newest = view.revision();
  HANSA_TRY(input.format, catalog::format_of(view));
  HANSA_TRY(input.read_only, catalog::read_only_reason(view));
  HANSA_TRY(auto layout, view.layout());
  if (layout) {
    input.layout = std::move(layout->record);
    input.layout_mod = layout->mod;
  }
  HANSA_TRY(auto nodes, view.nodes());
  for (auto& entry : nodes) {
    input.names.add(entry.id, entry.record);
    if (entry.record.state == catalog::NodeState::gone) continue;
    HANSA_TRY(MemberFigures figures, figures_of(view, std::move(entry), input.layout));
    // This node's view is newer than the revision that it last published.
    if (figures.state.id.value() == input.self) figures.state.load.applied = view.revision();
    input.members.push_back(std::move(figures));
  }
  if (input.members.size() == 1 && input.members[0].state.id.value() == input.self) input.members[0].state.alive = true;
  return input;
}

answers::ClusterStatus describe_status(const StatusInput& input) {
  answers::ClusterStatus out{.cluster = input.cluster,
                             .self = input.self,
                             .revision = input.newest,
                             .format = input.format,
                             .health = std::string(to_string(health_of(input))),
                             .read_only = input.read_only,
                             .metadata = input.metadata,
                             .history = history_of(input),
                             .bucket = input.bucket,
                             .avoided_peers = avoided_members(input)};
  for (const auto& member : input.members) out.members.push_back(member_of(input, member));
  for (const std::string& sentence : degraded(input)) out.degraded.push_back(input.names.in_text(sentence));
  for (const Drift& one : drift(input)) out.drift.push_back({.rule = one.rule, .groups = one.groups});
  if (input.bucket) return out;
  const std::uint64_t replicas = input.layout.replicas;
  out.layout = {.number = input.layout.number,
                .members = input.layout.members,
                .replicas = replicas == catalog::all_replicas ? Json("all") : Json(replicas),
                .write_copies = input.layout.write_copies,
                .revision = input.layout_mod};
  out.under_replicated_blobs = under_replicated_blobs(input);
  out.unavailable_blobs = unavailable_blobs(input);
  out.counting_blobs = may_have_uncounted_losses(input);
  out.voters = voters_of(input);
  out.balancing = input.balancing;
  return out;
}

answers::MayStop describe_may_stop(const StatusInput& input, const std::string& id, const MayStop& verdict) {
  return {.id = id,
          .name = input.names.of(id),
          .may_stop = verdict.may,
          .reason = input.names.in_text(verdict.reason),
          .warning = input.names.in_text(verdict.warning)};
}

}  // namespace hansa::cluster
