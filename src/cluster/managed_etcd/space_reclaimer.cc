#include "cluster/managed_etcd/space_reclaimer.h"

#include <algorithm>

#include "base/io/every.h"
#include "catalog/records/key_names.h"

namespace hansa::managed_etcd {
namespace {

constexpr std::string_view space_task = "etcd-space";
constexpr io::Duration idle_space_interval = std::chrono::seconds(3);
constexpr io::Duration busy_space_interval = std::chrono::milliseconds(500);
constexpr io::Duration reclaim_retry_delay = std::chrono::seconds(10);
constexpr io::Duration size_deadline = std::chrono::seconds(2);
constexpr io::Duration alarm_deadline = std::chrono::seconds(15);  // These calls go through the Raft log.
// etcd finishes a compaction or a defragmentation even after this, and a later round finds the result.
constexpr io::Duration reclaim_deadline = std::chrono::minutes(10);
constexpr io::Duration turn_length = std::chrono::seconds(20);
// Lets running members apply the revision before it is compacted, so that they keep their views.
constexpr io::Duration catch_up_time = std::chrono::seconds(1);

bool removes_content(const meta::Change& change) {
  const std::string& key = change.now.key;
  if (key.starts_with(catalog::key_name::tombstone)) return true;
  if (key.starts_with(catalog::key_name::activity)) return change.now.version != 1;
  return change.deleted && (key.starts_with(catalog::key_name::tag) || key.starts_with(catalog::key_name::link) ||
                            key.starts_with(catalog::key_name::expired_tag) || key.starts_with("scan/"));
}

}  // namespace

SpaceReclaimer::SpaceReclaimer(Ports ports, std::string own_endpoint, std::uint64_t quota)
    : ports_(std::move(ports)), own_endpoint_(std::move(own_endpoint)), quota_(quota) {
  if (ports_.catalog != nullptr) task_.emplace(*ports_.catalog, std::string(space_task));
  all_responded_at_ = unchanged_since_ = ports_.clock.monotonic();
}

io::Task<void> SpaceReclaimer::run(Ports ports, std::string own_endpoint, std::uint64_t quota) {
  const io::OnFailure on_failure{ports.log, LogLevel::warn, "failed to free space in etcd; retrying"};
  SpaceReclaimer reclaimer(std::move(ports), std::move(own_endpoint), quota);
  for (io::Duration pause = idle_space_interval; co_await io::sleep_for(pause);) {
    const auto next = co_await reclaimer.round();
    on_failure.report(next);
    pause = next.value_or(reclaim_retry_delay);
  }
}

io::Task<Result<io::Duration>> SpaceReclaimer::round() {
  co_await poll();
  if (size_.file == 0) co_return idle_space_interval;  // No voter responds.
  const bool is_short = size_.no_space || size_.file >= meta::etcd::percent_of(quota_, compact_percent);
  // A node does not know when another compacted last. Unless pushes may be blocked, it assumes that it was just now, so
  // that a rolling restart does not make each member reload its view.
  if (!last_) {
    const bool blocked = size_.used >= meta::etcd::percent_of(quota_, meta::etcd::resume_percent);
    last_ = LastReclaim{.used = blocked ? 0 : size_.used};
    last_ended_ = ports_.clock.monotonic();
  }
  last_->used = std::min(last_->used, size_.used);
  if (!is_short) co_return idle_space_interval;
  HANSA_CO_TRY(const bool acts, co_await has_turn());
  if (!acts) {
    last_.reset();
    to_defragment_.clear();
    co_return idle_space_interval;
  }
  const io::MonotonicTime began = ports_.clock.monotonic();
  const std::uint64_t before = size_.used;
  last_->age = began - last_ended_;
  last_->removals = removals_;
  const bool due = is_compaction_due(size_, quota_, *last_);
  if (due) {
    last_->used = 0;  // A run that fails is due again.
    HANSA_CO_RETURN_IF_ERROR(co_await compact());
  }
  if (due || to_defragment_.empty()) to_defragment_ = voters_to_defragment(voters_, quota_, due);
  const auto defragmented = co_await defragment();
  if (due) {
    last_ended_ = ports_.clock.monotonic();
    last_ = {.used = size_.used, .freed = before - std::min(before, size_.used), .took = last_ended_ - began};
  }
  HANSA_CO_RETURN_IF_ERROR(defragmented);
  if (!may_disarm(size_, quota_)) co_return busy_space_interval;
  HANSA_CO_RETURN_IF_ERROR(co_await disarm());
  co_return idle_space_interval;  // A voter that still has a lower quota raises the alarm again.
}

io::Task<void> SpaceReclaimer::poll() {
  channels_ = ports_.voters();
  std::vector<VoterSize> voters;
  for (const auto& [endpoint, channel] : Channels(channels_)) {
    VoterSize voter{.endpoint = endpoint};
    const io::Duration deadline = ports_.store != nullptr ? ports_.store->stretched(size_deadline) : size_deadline;
    const auto status = co_await channel->status(deadline);
    if (status && status->leader != 0) {
      voter.responding = true;
      voter.leader = status->leader == status->header.member;
      voter.size = meta::etcd::database_size(*status, quota_);
    }
    voters.push_back(std::move(voter));
  }
  const io::MonotonicTime now = ports_.clock.monotonic();
  const auto file = [](const VoterSize& voter) { return voter.size.file; };
  if (!size_.no_space || !std::ranges::equal(voters, voters_, {}, file, file)) unchanged_since_ = now;
  if (std::ranges::all_of(voters, &VoterSize::responding)) all_responded_at_ = now;
  voters_ = std::move(voters);
  size_ = largest_size(voters_);
}

io::Task<Result<bool>> SpaceReclaimer::has_turn() {
  if (task_) {
    catalog::Revision taken = 0;
    if (auto view = ports_.catalog->snapshot()) {
      HANSA_CO_TRY(taken, view->mod_of(catalog::keys::task(std::string(space_task))));
    }
    if (taken != 0 && !leading_) co_return false;
    const auto held = co_await task_->hold();
    if (!held && !size_.no_space) co_return held.error();
    leading_ = held && held->has_value();
    if (leading_ && !subscription_) HANSA_CO_RETURN_IF_ERROR(follow_removals());
    if (held) co_return leading_;
  }
  if (!size_.no_space) co_return false;
  if (last_->took > io::Duration::zero()) co_return true;  // The turn stays with the node that has taken it.
  const auto rank = std::ranges::distance(channels_.begin(), channels_.find(own_endpoint_));
  co_return ports_.clock.monotonic() - unchanged_since_ >= rank* turn_length;
}

Result<void> SpaceReclaimer::follow_removals() {
  HANSA_TRY(const auto view, ports_.store->snapshot());
  const auto listener = [this](const meta::ChangeSet& set) {
    if (set.more || std::ranges::any_of(set.changes, removes_content)) removals_ = true;
  };
  HANSA_TRY(subscription_, ports_.store->follow(view->revision(), listener));
  return {};
}

// The first request compacts all voters. The others wait until their voter has finished too.
io::Task<Result<void>> SpaceReclaimer::compact() {
  removals_ = false;
  co_await poll();  // The revision must cover every removal that was just forgotten.
  const meta::Revision revision = size_.revision;
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(catch_up_time));
  ports_.log.info("compacting etcd because space is short", {{"revision", revision}, {"bytes", size_.used}});
  const io::Duration deadline = reclaim_deadline + copy_allowance(size_.file);
  for (const VoterSize& voter : std::vector(voters_)) {
    if (voter.responding) HANSA_CO_RETURN_IF_ERROR(co_await channels_.at(voter.endpoint)->compact(revision, deadline));
  }
  co_await poll();
  co_return {};
}

// Voters that must wait stay in the list for a later round.
io::Task<Result<void>> SpaceReclaimer::defragment() {
  while (!to_defragment_.empty() && may_pause_voter(voters_, quota_, ports_.clock.monotonic() - all_responded_at_)) {
    const std::string endpoint = to_defragment_.front();
    const auto voter = std::ranges::find(voters_, endpoint, &VoterSize::endpoint);
    if (voter != voters_.end() && voter->responding) {
      ports_.log.info("defragmenting the database of an etcd voter",
                      {{"endpoint", endpoint}, {"bytes", voter->size.file}, {"used_bytes", voter->size.used}});
      const io::Duration deadline = reclaim_deadline + copy_allowance(size_.file);
      HANSA_CO_RETURN_IF_ERROR(co_await channels_.at(endpoint)->defragment(deadline));
      co_await poll();
    }
    std::erase(to_defragment_, endpoint);
  }
  co_return {};
}

io::Task<Result<void>> SpaceReclaimer::disarm() {
  const auto channel = channels_.at(std::ranges::find(voters_, true, &VoterSize::responding)->endpoint);
  HANSA_CO_TRY(const auto alarms, co_await channel->alarms(alarm_deadline));
  for (const auto& alarm : alarms) {
    if (alarm.kind == "NOSPACE") HANSA_CO_RETURN_IF_ERROR(co_await channel->disarm(alarm, alarm_deadline));
  }
  ports_.log.info("cleared etcd's NOSPACE alarm because space is available again", {{"bytes", size_.file}});
  co_return {};
}

}  // namespace hansa::managed_etcd
