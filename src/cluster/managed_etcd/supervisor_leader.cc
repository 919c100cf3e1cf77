// Cluster-wide supervision: membership changes, snapshots and status. The local voter is handled in supervisor.cc.
#include <algorithm>

#include <fmt/core.h>
#include <charconv>

#include "base/io/wait.h"
#include "cluster/managed_etcd/backup.h"
#include "cluster/managed_etcd/space_reclaimer.h"
#include "cluster/managed_etcd/supervisor.h"
#include "store/meta/etcd/alarm.h"
#include "store/meta/etcd/endpoints.h"

#include "base/strings.h"
#include "catalog/jobs/runner.h"

namespace hansa::managed_etcd {
namespace {

constexpr io::Duration poll_deadline = std::chrono::seconds(2);
constexpr io::Duration max_poll_deadline = std::chrono::seconds(10);  // A poll waits for fsyncs, but not for a commit.
constexpr io::Duration round_deadline = std::chrono::seconds(30);     // Covers a poll of all voters and one change.
constexpr std::string_view snapshot_prefix = "metadata-";             // Followed by the time in seconds since 1970.
constexpr std::string_view snapshot_suffix = ".snapshot";
constexpr std::string_view unfinished_suffix = ".snapshot.new";

// Returns the id of the node that runs an etcd member, or an empty string if the member has never started.
std::string node_name(const ClusterState& cluster, std::uint64_t member) {
  const auto voter = std::ranges::find(cluster.voters, member, &Voter::id);
  return voter == cluster.voters.end() ? std::string() : voter->name;
}

// Returns the responding voter that has applied the most entries, other than `except`. Returns null if there is none.
const Voter* best_other_voter(const ClusterState& cluster, std::uint64_t except) {
  const Voter* best = nullptr;
  for (const auto& voter : cluster.voters) {
    if (voter.id == except || voter.learner || !voter.responding) continue;
    if (best == nullptr || voter.applied > best->applied) best = &voter;
  }
  return best;
}

// Returns the number of voters that `node` is configured with, or 0 if it publishes no valid number.
std::size_t configured_voters(const catalog::NodeRecord& node) {
  const auto setting = node.settings.find(std::string(voters_rule));
  if (setting == node.settings.end()) return 0;
  const std::size_t count = strings::parse_number<std::size_t>(setting->second).value_or(0);
  return count <= max_voters ? count : 0;
}

}  // namespace

// A node that has nothing to do, or fails, releases the leadership, because another node may reach voters that it
// cannot.
io::Task<void> ManagedEtcd::lead_loop() {
  while (co_await io::sleep_for(supervisor_interval)) {
    auto acted = co_await io::with_deadline(stretched(round_deadline), lead_once());
    if (!acted && acted.error().code == ErrorCode::cancelled) co_return;
    if (!acted && last_error_ != acted.error().message) {
      if (acted.error().cause == ErrorCause::voters_unsettled) {
        ports_.log.info(
            "postponed a change of etcd voters until all voters have been connected for a few seconds; this is normal "
            "while nodes join or restart");
      } else {
        ports_.log.warn("failed to check or change the etcd voters; retrying", {{"error", acted.error().message}});
      }
    }
    last_error_ = acted ? std::string() : acted.error().message;
    if (!acted || !*acted) task_->release();
  }
}

// Returns true if a step was due and this node executed it.
io::Task<Result<bool>> ManagedEtcd::lead_once() {
  HANSA_CO_RETURN_IF_ERROR(co_await poll_voters());
  const auto due_move = [this] {
    const MutexLock guard(mutex_);
    return mover_.next(cluster_, catalog_->peer_records().all(), options_.node, ports_.clock.monotonic());
  };
  if (const auto move = due_move()) {
    ports_.log.warn("moving etcd's leadership away from a slow member", {{"node", move->from.name}});
    HANSA_CO_TRY(const auto slow, maintenance(settings_of(move->from.client_url)));
    HANSA_CO_RETURN_IF_ERROR(co_await slow->move_leader(move->to, change_deadline));
    co_return false;
  }
  const auto awaits_entry = [this] {
    const MutexLock guard(mutex_);
    return may_await_entry(cluster_, peer_url(options_.etcd));
  };
  if (const auto channel = last_responder_; channel && process_running_ && awaits_entry()) {
    // Listing the alarms makes an entry and changes nothing. After a failure, the next round tries again.
    static_cast<void>((co_await channel->alarms(std::min(stretched(poll_deadline), max_poll_deadline))).has_value());
  }
  if (due_step().kind == VoterStep::Kind::none) co_return false;
  HANSA_CO_TRY(const auto leader, co_await task_->hold());
  if (!leader) co_return false;
  // Poll again, because the first poll may predate the previous leader's last step. A learner that it added would then
  // appear to have no node.
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_->barrier());
  HANSA_CO_RETURN_IF_ERROR(co_await poll_voters());
  const VoterStep step = due_step();
  if (step.kind == VoterStep::Kind::none) co_return false;
  auto done = co_await execute(step);
  if (!done) co_return std::move(done).error().with_context("etcd membership change postponed");
  co_return true;
}

VoterStep ManagedEtcd::due_step() const {
  const MutexLock guard(mutex_);
  return next_step(cluster_);
}

io::Task<Result<meta::etcd::MembersReply>> ManagedEtcd::members() {
  Error last = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  // Try the last responding endpoint first, because an unresponsive one would cost a timeout in every poll.
  std::vector<std::shared_ptr<meta::etcd::MaintenanceChannel>> order;
  if (last_responder_) order.push_back(last_responder_);
  for (const auto& settings : endpoints()) {
    HANSA_CO_TRY(auto channel, maintenance(settings));
    if (channel != last_responder_) order.push_back(std::move(channel));
  }
  for (const auto& channel : order) {
    auto reply = co_await channel->member_list(std::min(stretched(poll_deadline), max_poll_deadline));
    if (reply) {
      last_responder_ = channel;
      update_endpoints(*reply);
      co_return reply;
    }
    last = std::move(reply).error();
    if (last.code == ErrorCode::cancelled) break;
  }
  last_responder_.reset();
  if (last.code != ErrorCode::cancelled) {  // Otherwise the status would keep showing the last successful poll.
    const MutexLock guard(mutex_);
    for (auto& voter : cluster_.voters) voter.responding = voter.leader = false;
  }
  co_return last;
}

Result<std::shared_ptr<meta::etcd::MaintenanceChannel>> ManagedEtcd::maintenance(
    const meta::etcd::ChannelSettings& settings) {
  const auto known = std::ranges::find(channels_, settings, [](const auto& one) { return one.first; });
  if (known != channels_.end()) return known->second;
  HANSA_TRY(auto channel, ports_.maintenance(settings));
  channels_.emplace_back(settings, channel);
  return channel;
}

void ManagedEtcd::update_endpoints(const meta::etcd::MembersReply& reply) {
  std::vector<std::string> urls;
  for (const auto& member : reply.members) {
    if (!member.learner && !member.client_urls.empty()) urls.push_back(member.client_urls.front());
  }
  if (urls.empty()) return;
  {
    const MutexLock guard(mutex_);
    known_urls_ = std::move(urls);
  }
  auto now = endpoints();
  // Keep the channel to a learner too. If connecting took longer than a poll may, it would otherwise never be promoted.
  auto in_use = now;
  for (const auto& member : reply.members) {
    if (member.learner && !member.client_urls.empty()) in_use.push_back(settings_of(member.client_urls.front()));
  }
  std::erase_if(channels_, [&in_use](const auto& one) { return std::ranges::find(in_use, one.first) == in_use.end(); });
  if (!endpoints_listener_) return;  // There is no listener during startup.
  {
    const MutexLock guard(mutex_);
    const std::vector<std::string> slow = slow_endpoints(cluster_, catalog_->peer_records().all());
    for (auto& settings : now) settings.slow = std::ranges::count(slow, settings.endpoint) > 0;
  }
  endpoints_listener_(std::move(now));
}

io::Task<Result<void>> ManagedEtcd::poll_voters() {
  HANSA_CO_TRY(const auto reply, co_await members());
  ClusterState cluster;
  cluster.wanted = options_.voters;
  for (const auto& member : reply.members) {
    Voter voter{.id = member.id, .name = member.name, .peer_url = {}, .client_url = {}, .learner = member.learner};
    if (!member.peer_urls.empty()) voter.peer_url = member.peer_urls.front();
    if (!member.client_urls.empty()) {
      voter.client_url = member.client_urls.front();
      HANSA_CO_TRY(const auto channel, maintenance(settings_of(voter.client_url)));
      auto status = co_await channel->status(std::min(stretched(poll_deadline), max_poll_deadline));
      // Check the member id, because another member may now have this address.
      if (status && status->header.member == member.id) {
        voter.responding = true;
        voter.applied = status->raft_applied;
        voter.leader = status->leader == member.id;
        voter.has_leader = status->leader != 0;
        voter.db_size = status->db_size;
        voter.term = status->header.raft_term;
        voter.version = status->version;
      }
    }
    // An etcd that failed to start for a long time must have time to catch up once it does.
    if (!member.learner && member.name == options_.node && !process_running_) timers_.reset(member.id);
    cluster.voters.push_back(std::move(voter));
  }
  {
    HANSA_CO_TRY(auto view, catalog_->snapshot());
    HANSA_CO_TRY(cluster.registrations, read_registrations(view));
    HANSA_CO_TRY(const auto rewound, view.mod_of(meta::etcd::alarm_key(meta::etcd::rewound_alarm)));
    cluster.rewound = rewound != 0;
    HANSA_CO_TRY(const auto nodes, view.nodes());
    const io::MonotonicTime now = ports_.clock.monotonic();
    for (const auto& node : nodes) {
      // Use the largest configured number. Otherwise, during a configuration rollout, two leaders would add and remove
      // voters forever.
      if (node.record.state == catalog::NodeState::active)
        cluster.wanted = std::max(cluster.wanted, configured_voters(node.record));
      HANSA_CO_TRY(const auto alive, view.alive(node.id));
      if (alive) dead_since_.erase(node.id);
      const auto since = alive ? now : dead_since_.try_emplace(node.id, now).first->second;
      cluster.nodes.push_back({.id = node.id,
                               .active = node.record.state == catalog::NodeState::active,
                               .alive = alive.has_value(),
                               .gone = node.record.state == catalog::NodeState::gone,
                               .dead_too_long = now - since > repair_delay,
                               .address = node.record.addresses.peer,
                               .zone = node.record.attributes.zone});
    }
  }
  for (const std::string& url : cluster.rewound&& diverged_ ? diverged_() : std::vector<std::string>()) {
    const auto voter = std::ranges::find(cluster.voters, url, &Voter::client_url);
    if (voter != cluster.voters.end() && !voter->learner) voter->responding = false;
  }
  drop_outdated_leaders(cluster.voters);
  timers_.update(cluster.voters, ports_.clock.monotonic());
  for (const Voter& voter : cluster.voters) {
    if (voter.responding) cluster.leader_applied = std::max(cluster.leader_applied, voter.applied);
  }
  const Voter* stuck = stuck_voter(cluster, options_.node);
  stuck_member_ = stuck != nullptr ? std::optional(stuck->id) : std::nullopt;
  const MutexLock guard(mutex_);
  cluster_ = std::move(cluster);
  polled_ = true;
  co_return {};
}

io::Task<Result<void>> ManagedEtcd::execute(VoterStep step) {
  ClusterState cluster;
  {
    const MutexLock guard(mutex_);
    cluster = cluster_;
  }
  const auto channel = last_responder_;
  if (!channel) co_return make_error(ErrorCode::unavailable, "no etcd voter is responding");
  if (step.kind == VoterStep::Kind::remove) {
    // Removing the leader would stop all requests until an election ends. A later round removes it as a follower.
    const auto leaving = std::ranges::find(cluster.voters, step.member, &Voter::id);
    const Voter* successor = best_other_voter(cluster, step.member);
    if (leaving != cluster.voters.end() && leaving->leader && successor != nullptr) {
      ports_.log.info("moving etcd's leadership away from a voter that will be removed",
                      {{"voter", member_text(step.member)}, {"node", leaving->name}});
      HANSA_CO_TRY(const auto leader, maintenance(settings_of(leaving->client_url)));
      co_return co_await leader->move_leader(successor->id, stretched(change_deadline));
    }
    ports_.log.warn("removing an etcd voter that has left, been replaced or lost its data",
                    {{"voter", member_text(step.member)}, {"node", node_name(cluster, step.member)}});
    co_return co_await channel->member_remove(step.member, stretched(change_deadline));
  }
  if (step.kind == VoterStep::Kind::promote) {
    ports_.log.info("promoting an etcd learner to voter because it has caught up and has the leader's data",
                    {{"voter", member_text(step.member)}, {"node", node_name(cluster, step.member)}});
    co_return co_await channel->member_promote(step.member, stretched(change_deadline));
  }
  const auto registration = std::ranges::find(cluster.registrations, step.node, &RegistrationEntry::node);
  if (registration == cluster.registrations.end()) co_return {};
  HANSA_CO_TRY(const auto added,
               co_await channel->member_add(registration->record.peer_url, true, stretched(change_deadline)));
  ports_.log.info("added an etcd learner", {{"node", step.node}});
  VoterRegistration granted = registration->record;
  granted.state = RegistrationState::granted;
  granted.member = member_text(added.added);
  for (const auto& member : added.members) {
    const std::string name = member.id == added.added ? step.node : member.name;
    if (name.empty() || member.peer_urls.empty()) continue;
    strings::append_item(granted.initial, ",", name + "=" + member.peer_urls.front());
  }
  // If this commit is lost, the learner is removed and added again.
  co_return co_await put_registration(step.node, std::move(granted), registration->mod);
}

io::Task<void> ManagedEtcd::reclaim_loop(meta::MetadataStore* store) {
  const auto voters = [this] {
    SpaceReclaimer::Channels channels;
    for (const auto& settings : endpoints()) {
      if (auto channel = maintenance(settings)) channels.emplace(settings.endpoint, *std::move(channel));
    }
    return channels;
  };
  return SpaceReclaimer::run(
      {.clock = ports_.clock, .log = ports_.log, .voters = voters, .store = store, .catalog = catalog_},
      client_url(options_.etcd), options_.etcd.quota);
}

// ---- snapshots --------------------------------------------------------------------------------------------------

std::optional<io::WallTime> newest_snapshot(io::Disk& disk, const std::string& directory) {
  const auto entries = disk.list(directory);
  if (!entries) return std::nullopt;
  const std::string description_suffix = std::string(snapshot_suffix) + ".json";  // This file is written last.
  std::uint32_t newest = 0;
  for (const auto& entry : *entries) {
    const std::string& name = entry.name;
    if (!name.starts_with(snapshot_prefix) || !name.ends_with(description_suffix)) continue;
    std::uint32_t stamp = 0;
    const auto read = std::from_chars(name.data() + snapshot_prefix.size(), name.data() + name.size(), stamp);
    if (read.ec == std::errc{}) newest = std::max(newest, stamp);
  }
  if (newest == 0) return std::nullopt;
  return io::WallTime(std::chrono::seconds(newest));
}

io::Task<void> ManagedEtcd::snapshot_loop() {
  return jobs::run(*catalog_, ports_.log,
                   {.job = jobs::named("snapshot-etcd"),
                    .period = options_.snapshot_interval,
                    .failure = "failed to take a periodic snapshot of the metadata",
                    .level = LogLevel::error},
                   [this](jobs::Round&) { return snapshot_once(); });
}

// Takes a snapshot in the format that `hansa metadata restore-snapshot` accepts, and deletes the oldest
// ones.
io::Task<Result<void>> ManagedEtcd::snapshot_once() {
  const std::string& directory = options_.snapshot_directory;
  const auto stamp = std::chrono::duration_cast<std::chrono::seconds>(ports_.clock.wall().time_since_epoch()).count();
  std::uint64_t largest = 0;
  {
    const MutexLock guard(mutex_);
    for (const auto& voter : cluster_.voters) largest = std::max(largest, voter.db_size);
  }
  // Remove the unfinished snapshots of earlier processes, which would otherwise stay forever.
  auto prepare = [this, &directory, largest]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(ports_.disk.make_directories(directory));
    HANSA_TRY(const auto entries, ports_.disk.list(directory));
    for (const auto& entry : entries) {
      if (entry.name.ends_with(unfinished_suffix))
        HANSA_RETURN_IF_ERROR(ports_.disk.remove(directory + "/" + entry.name));
    }
    // A snapshot that fills the disk would crash the local etcd.
    return options_.check_space ? options_.check_space(largest) : Result<void>{};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::maintenance, std::move(prepare)));
  const std::string file = fmt::format("{}/{}{}{}", directory, snapshot_prefix, stamp, snapshot_suffix);
  Result<BackupInfo> taken = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  for (const auto& settings : endpoints()) {
    BackupSource source;
    HANSA_CO_TRY(source.channel, ports_.channels(settings));
    HANSA_CO_TRY(source.maintenance, ports_.maintenance(settings));
    source.cluster = options_.cluster;
    taken = co_await backup(ports_.disk, ports_.clock, std::move(source), file);
    // Try the next endpoint only if it could succeed where this one failed.
    if (taken || !meta::etcd::Endpoints::is_retryable(taken.error())) break;
  }
  if (!taken) co_return std::move(taken).error();
  auto prune = [&, count = snapshots_to_keep(taken->size)] {
    return prune_snapshots(ports_.disk, directory, file, count);
  };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(prune));
}

// ---- status -----------------------------------------------------------------------------------------------------

answers::Voters ManagedEtcd::describe_voters() const {
  const MutexLock guard(mutex_);
  if (!polled_) return {};
  std::vector<answers::Voter> members;
  for (const auto& voter : cluster_.voters) {
    members.push_back({.member = member_text(voter.id),
                       .node = voter.name,
                       .learner = voter.learner,
                       .responds = voter.responding,
                       .leader = voter.leader,
                       .applied = voter.applied});
  }
  return {.wanted = cluster_.wanted, .members = std::move(members), .degraded = managed_etcd::degraded(cluster_)};
}

std::optional<VoterCount> ManagedEtcd::voter_count() const {
  const MutexLock guard(mutex_);
  if (!polled_) return std::nullopt;
  VoterCount count{.wanted = cluster_.wanted};
  for (const auto& voter : cluster_.voters) {
    if (voter.learner) continue;
    ++count.present;
    count.nodes.push_back(voter.name);
    if (voter.responding) ++count.responding;
  }
  return count;
}

std::vector<std::string> ManagedEtcd::degraded() const {
  const MutexLock guard(mutex_);
  return managed_etcd::degraded(cluster_);
}

VoterDuty ManagedEtcd::duty() const {
  const MutexLock guard(mutex_);
  if (polled_) return duty_of(cluster_, options_.node);
  const bool was_voter = std::ranges::count(known_urls_, client_url(options_.etcd)) > 0;
  // An etcd that starts without a quorum answers no client, so only its process shows that it is ready to vote.
  return {.wait = "is waiting for the list of etcd's voters", .down = was_voter && !process_running_};
}

std::set<std::string> ManagedEtcd::needed() const {
  std::set<std::string> out;
  const MutexLock guard(mutex_);
  for (const auto& node : cluster_.nodes) {
    if (!managed_etcd::may_stop(cluster_, node.id)) out.insert(node.id);
  }
  return out;
}

}  // namespace hansa::managed_etcd
