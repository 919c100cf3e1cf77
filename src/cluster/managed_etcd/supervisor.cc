// Supervision of this machine's voter. Cluster-wide changes are in supervisor_leader.cc.
#include "cluster/managed_etcd/supervisor.h"

#include <algorithm>

#include "base/io/every.h"
#include "base/strings.h"
#include "cluster/managed_etcd/learner_check.h"

namespace hansa::managed_etcd {
namespace {

constexpr io::Duration restart_pause = std::chrono::seconds(2);  // The delay between attempts to start etcd.

io::Task<Result<void>> retire_stuck_voter(EtcdProcess& process, Logger& log) {
  log.error(
      "the local etcd has stalled or diverged, probably because the other voters have lost entries of its log; "
      "keeping its data and registering as a new voter");
  auto retire = [&process]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(process.check_version());
    return process.retire();
  };
  co_return co_await io::blocking(io::Pool::programs, std::move(retire));
}

// etcd gives up a request after five seconds and two election timeouts. Under load, a commit takes twice as long as at
// the first measurement.
constexpr io::Duration latency_near_etcd_limit = std::chrono::seconds(3);

// Without a leader, a restart interrupts nothing. Otherwise only the follower with the lowest id restarts, and only if
// the others keep the quorum. One is enough, because nodes stay with an endpoint on which their requests succeed.
bool may_lengthen_elections(const ClusterState& cluster, const std::string& node, bool writes_time_out) {
  const auto& voters = cluster.voters;
  if (std::ranges::none_of(voters, &Voter::has_leader)) return std::ranges::any_of(voters, &Voter::responding);
  const auto votes = [](const Voter& voter) { return voter.responding && voter.has_leader && !voter.learner; };
  // A former leader whose disk is frozen, or a learner, may go on naming a leader.
  const auto own = std::ranges::find(voters, node, &Voter::name);
  const bool has_quorum = 2 * std::ranges::count_if(voters, votes) > std::ranges::count(voters, false, &Voter::learner);
  if (!has_quorum) return own != voters.end() && own->responding && !own->has_leader;
  if (!writes_time_out || voters.size() < 3 || !std::ranges::all_of(voters, votes)) return false;
  const auto rank = [](const Voter& voter) { return std::pair(voter.leader, voter.id); };
  return std::ranges::min_element(voters, {}, rank)->name == node;
}

// Restarts an etcd whose disk has become too slow for its election timeout.
io::Task<Result<void>> lengthen_elections(EtcdProcess& process, Logger& log, std::function<bool()> may_restart) {
  if (!may_restart()) co_return {};
  co_return co_await io::blocking(io::Pool::programs, [&]() -> Result<void> {
    if (process.has_slow_elections() || !process.has_slow_disk() || !may_restart()) return {};
    HANSA_RETURN_IF_ERROR(process.check_version());
    log.warn("restarting etcd with a longer election timeout because its disk has become slow");
    HANSA_RETURN_IF_ERROR(process.stop(io::Duration::zero()));
    return process.start(EtcdStart::restart, {}, slow_election_timeout);
  });
}

// Returns the value of --initial-cluster for the current membership, because etcd refuses to start with any other.
// Returns an empty string if the granted member has been removed.
std::string initial_cluster(const meta::etcd::MembersReply& reply, const RegistrationEntry& registration) {
  std::string initial;
  bool is_member = false;
  for (const auto& member : reply.members) {
    const bool own = member_text(member.id) == registration.record.member;
    is_member = is_member || own;
    const std::string& name = own ? registration.node : member.name;
    if (name.empty() || member.peer_urls.empty()) continue;
    strings::append_item(initial, ",", name + "=" + member.peer_urls.front());
  }
  if (!is_member) initial.clear();
  return initial;
}

}  // namespace

ManagedEtcd::ManagedEtcd(Ports ports, SupervisorOptions options)
    : ports_(std::move(ports)), options_(std::move(options)), process_(ports_.disk, ports_.clock, options_.etcd) {
  known_urls_ = options_.endpoints;
}

// ---- this machine's voter ---------------------------------------------------------------------------------------

Result<bool> ManagedEtcd::owns_marker() {
  HANSA_TRY(const auto marker, read_marker(ports_.disk, options_.etcd.data_dir));
  return marker && marker->disk == options_.disk && marker->cluster == options_.cluster;
}

Result<bool> ManagedEtcd::owns_data() {
  HANSA_TRY(const bool data, process_.has_data());
  if (!data || process_.is_retired()) return false;
  return owns_marker();
}

bool ManagedEtcd::knows_only_itself() const {
  return known_urls() == std::vector<std::string>{client_url(options_.etcd)};
}

// Adopts data of this cluster that carries an earlier nonce of this disk. The nonce changes if the disk was restored or
// the catalog is older than the disk. Such data is unsafe if there are other voters (H3), but the only voter has no
// other copy.
Result<bool> ManagedEtcd::adopt_data_if_only_voter() {
  HANSA_TRY(const bool data, process_.has_data());
  if (!data || process_.is_retired() || !knows_only_itself()) return false;
  HANSA_TRY(auto marker, read_marker(ports_.disk, options_.etcd.data_dir));
  if (!marker || marker->cluster != options_.cluster) return false;
  marker->disk = options_.disk;
  HANSA_RETURN_IF_ERROR(write_marker(ports_.disk, options_.etcd.data_dir, *marker));
  ports_.log.warn(
      "the disk id changed after its etcd data was created; keeping the data because this node is the only voter");
  return true;
}

Result<bool> ManagedEtcd::needs_stale_data_check() {
  HANSA_TRY(const bool ours, owns_data());
  return ours && !process_.running();
}

io::Task<Result<void>> ManagedEtcd::check_stale_data(LocalIdentity own) {
  std::vector<std::shared_ptr<meta::etcd::Channel>> others;
  for (const auto& settings : endpoints()) {
    if (settings.endpoint == client_url(options_.etcd)) continue;
    HANSA_CO_TRY(others.emplace_back(), ports_.channels(settings));
  }
  const bool slow = co_await io::blocking(io::Pool::programs, [this] { return process_.has_slow_disk(); });
  HANSA_CO_TRY(const DataVerdict verdict,
               co_await check_with_voters(std::move(others), options_.prefix, std::move(own), slow));
  if (verdict == DataVerdict::in_use) {
    co_return make_error(ErrorCode::conflict,
                         "another process is alive as node " + options_.node +
                             " (its liveness lease has not expired). If this node was killed moments ago, start it "
                             "again. Otherwise this data directory is a copy of one that is in use; start a new "
                             "machine with an empty directory and `hansa serve --join URL`");
  }
  if (verdict != DataVerdict::old_copy) co_return {};
  ports_.log.warn(
      "not starting etcd because this data directory is an old copy; the node will register as a new voter");
  co_return co_await io::blocking(io::Pool::programs, [this] { return process_.retire(); });
}

Result<void> ManagedEtcd::open() {
  // The local voter is enough to start with, even if all other known voters are down.
  HANSA_TRY(bool ours, owns_data());
  if (!ours) {
    HANSA_TRY(ours, adopt_data_if_only_voter());
  }
  const std::string own = client_url(options_.etcd);
  if (ours) {
    // A missing or broken program is left to the start, which is retried while the node serves.
    const auto version = process_.check_version();
    if (!version && version.error().code == ErrorCode::unsupported) return version.error();
    const MutexLock guard(mutex_);
    if (std::ranges::find(known_urls_, own) == known_urls_.end()) known_urls_.push_back(own);
  }
  if (const auto pid = process_.running()) {
    if (ours && process_.matches_settings()) {
      ports_.log.info("adopted the etcd process that is already running", {{"pid", *pid}});
      return {};
    }
    if (ours) {
      ports_.log.info("restarting etcd to apply the configured addresses and quota", {{"pid", *pid}});
    } else {
      // This etcd has no data that belongs to this disk and cluster, so it must not vote.
      ports_.log.warn(
          "stopping an etcd process left over from an earlier setup of this node; the node will register as a new "
          "voter",
          {{"pid", *pid}});
    }
    HANSA_RETURN_IF_ERROR(process_.stop(std::chrono::seconds(5)));
  }
  if (!ours) return {};
  auto started = probe_and_start();
  const bool others = std::ranges::any_of(known_urls(), [&own](const auto& url) { return url != own; });
  if (started || !others) return started;
  ports_.log.error("failed to start the local etcd; using the other voters and retrying",
                   {{"error", started.error().message}});
  return {};
}

Result<void> ManagedEtcd::probe_and_start() {
  const auto probed = process_.probe_disk();
  if (!probed && probed.error().code == ErrorCode::out_of_space) {
    // The node can serve pulls from its view, and the supervision tries again.
    if (const auto started = restart_etcd(); !started) {
      ports_.log.error("failed to start the local etcd on a full disk; retrying", {{"error", probed.error().message}});
    }
    return {};
  }
  if (!probed) return probed.error();
  const io::Duration probe = *probed;
  if (probe > slow_fsync) {
    ports_.log.warn("fsync on etcd's disk is slow; consider a dedicated disk for cluster.metadata.managed.dataDir",
                    {{"duration_us", std::chrono::duration_cast<std::chrono::microseconds>(probe).count()}});
  }
  return restart_etcd();
}

// Starts etcd with this node's own data. The stale-data check cannot detect a very recent copy, but etcd panics on such
// data when it hears from the other voters.
Result<void> ManagedEtcd::restart_etcd() {
  if (!process_.lost_raft_entries()) {
    if (options_.before_restart) options_.before_restart();
    auto started = process_.start(EtcdStart::restart, {});
    if (started || !process_.lost_raft_entries()) return started;
  }
  ports_.log.error(
      "etcd's data lacks entries that this voter has acknowledged (was the disk restored from a copy?); keeping the "
      "data and registering as a new voter");
  return process_.retire();
}

meta::etcd::ChannelSettings ManagedEtcd::settings_of(const std::string& url) const {
  meta::etcd::ChannelSettings settings;
  settings.endpoint = url;
  settings.tls = meta::etcd::ClientTls{.ca = options_.etcd.ca,
                                       .certificate = options_.etcd.certificate,
                                       .key = options_.etcd.key,
                                       .issue = certificate_generation_};
  return settings;
}

std::vector<std::string> ManagedEtcd::known_urls() const {
  const MutexLock guard(mutex_);
  return known_urls_;
}

std::vector<meta::etcd::ChannelSettings> ManagedEtcd::endpoints() const {
  auto urls = known_urls();
  const std::string own = client_url(options_.etcd);
  const auto at = std::ranges::find(urls, own);
  if (at != urls.end()) std::rotate(urls.begin(), at, at + 1);
  std::vector<meta::etcd::ChannelSettings> out;
  for (const auto& url : urls) out.push_back(settings_of(url));
  return out;
}

void ManagedEtcd::run(io::TaskScope& scope, meta::MetadataStore& store, catalog::Catalog& catalog,
                      EndpointsListener listener, DivergedEndpoints diverged) {
  diverged_ = std::move(diverged);
  catalog_ = &catalog;
  endpoints_listener_ = std::move(listener);
  task_ = std::make_unique<jobs::TaskLeader>(catalog, "etcd");
  scope.spawn("local voter", local_voter_loop());
  scope.spawn("voters", lead_loop());
  scope.spawn("etcd space", reclaim_loop(&store));
  if (options_.snapshot_interval > io::Duration::zero()) scope.spawn("snapshots", snapshot_loop());
}

io::Task<void> ManagedEtcd::start_loop() {
  while (co_await io::sleep_for(restart_pause)) {
    auto inspect_local = [this] { return inspect(); };
    const auto state = co_await io::blocking(io::Pool::programs, std::move(inspect_local));
    if (!state || !state->ours || state->running) continue;
    const auto restarted = co_await restart_or_retire(*state->marker);
    const bool failed = !restarted && restarted.error().code != ErrorCode::cancelled;
    if (failed) ports_.log.warn("failed to restart the local etcd; retrying", {{"error", restarted.error().message}});
  }
}

io::Task<void> ManagedEtcd::local_voter_loop() {
  return io::every(
      io::now_and_after(supervisor_interval), [this] { return reconcile_local_voter(); },
      {ports_.log, LogLevel::warn, "failed to check or update the local etcd voter; retrying", restart_pause});
}

Result<ManagedEtcd::LocalVoter> ManagedEtcd::inspect() {
  LocalVoter own;
  own.running = process_.running().has_value();
  if (own.running) process_.bound_log();
  const std::string oldest = [this] {
    const MutexLock guard(mutex_);
    return oldest_voter_version(cluster_);
  }();
  // A full disk must not stop the supervision. The next inspection tries again.
  if (!oldest.empty()) static_cast<void>(process_.record_cluster_version(oldest).has_value());
  HANSA_TRY(own.ours, owns_data());
  HANSA_TRY(own.marker, read_marker(ports_.disk, options_.etcd.data_dir));
  HANSA_TRY(const bool data, process_.has_data());
  HANSA_TRY(const bool marker_matches, owns_marker());
  own.joining = own.running && marker_matches && !data;
  return own;
}

io::Task<Result<void>> ManagedEtcd::reconcile_local_voter() {
  auto inspect_local = [this] { return inspect(); };
  HANSA_CO_TRY(const LocalVoter state, co_await io::blocking(io::Pool::programs, std::move(inspect_local)));
  process_running_ = state.ours && state.running;
  // Do this before reading the catalog, which may be loading its view and waiting for this etcd.
  if (state.ours && !state.running) co_return co_await restart_or_retire(*state.marker);
  const bool writes_time_out =
      stretched(election_timeout) >= io::stretch_for_commits(election_timeout, latency_near_etcd_limit);
  const auto may_restart = [this, writes_time_out] {
    const MutexLock guard(mutex_);
    return may_lengthen_elections(cluster_, options_.node, writes_time_out);
  };
  if (state.ours) HANSA_CO_RETURN_IF_ERROR(co_await lengthen_elections(process_, ports_.log, may_restart));
  if (state.ours && stuck_member_) {
    HANSA_CO_RETURN_IF_ERROR(
        co_await poll_voters());  // The other voters must have a quorum now, not only at the last poll.
    // The first voter's marker has no member id.
    const std::string& member = state.marker->member;
    if (stuck_member_ && (member.empty() || member == member_text(*stuck_member_))) {
      co_return co_await retire_stuck_voter(process_, ports_.log);
    }
  }
  HANSA_CO_TRY(auto registration, catalog_->read(read_registration, options_.node));
  const bool granted = registration && registration->record.state == RegistrationState::granted &&
                       registration->record.disk == options_.disk;
  const bool same = granted && state.marker && registration->record.member == state.marker->member;
  if (state.joining && same) co_return {};
  if (state.ours) {
    // Record that the granted member has started. If it loses its data from now on, it must register again.
    if (same) {
      VoterRegistration started = registration->record;
      started.state = RegistrationState::started;
      HANSA_CO_RETURN_IF_ERROR(co_await put_registration(options_.node, std::move(started), registration->mod));
      co_return {};
    }
    HANSA_CO_RETURN_IF_ERROR(co_await update_peer_url(*state.marker, registration));
    if (!registration || registration->record.state != RegistrationState::started) co_return {};
    co_return co_await verify_learner(*std::move(registration));
  }
  if (state.running) {
    HANSA_CO_TRY(const bool stays, co_await stays_only_voter());
    if (stays) co_return {};
    // The data was removed while etcd was running, and etcd must not vote from memory.
    auto stop = [this] { return process_.stop(std::chrono::seconds(5)); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::programs, std::move(stop)));
  }
  // A corrected address needs a new registration. etcd would otherwise spend 30 s trying to resolve the wrong one.
  if (granted && registration->record.peer_url == peer_url(options_.etcd)) {
    co_return co_await join_as_learner(*std::move(registration));
  }
  co_return co_await request_registration(registration);
}

// Restarts etcd with this node's data. If the cluster has removed this voter, retires the data instead, so that the
// next round requests a new registration.
io::Task<Result<void>> ManagedEtcd::restart_or_retire(EtcdMarker marker) {
  HANSA_CO_TRY(const bool removed, co_await was_removed(marker));
  if (removed) {
    ports_.log.info("this node is no longer an etcd voter, which is expected after a drain or a replacement",
                    {{"voter", marker.member}});
    co_return co_await io::blocking(io::Pool::programs, [this] { return process_.retire(); });
  }
  auto start = [this] {
    ports_.log.warn("the local etcd is not running; restarting it",
                    {{"error", process_.last_exit()}, {"path", options_.etcd.data_dir + "/etcd.log"}});
    return restart_etcd();
  };
  co_return co_await io::blocking(io::Pool::programs, std::move(start));
}

// Queries etcd only if no other voter is known. Otherwise the local etcd must be stopped whether or not the others
// respond.
io::Task<Result<bool>> ManagedEtcd::stays_only_voter() {
  if (!knows_only_itself()) co_return false;
  HANSA_CO_RETURN_IF_ERROR(co_await members());
  auto keep = [this] { return adopt_data_if_only_voter(); };
  co_return co_await io::blocking(io::Pool::programs, std::move(keep));
}

// A stale member list may lack a member that was just added. That node then registers again, which costs time but loses
// no data.
io::Task<Result<bool>> ManagedEtcd::was_removed(EtcdMarker marker) {
  const auto reply = co_await members();
  if (!reply && reply.error().code == ErrorCode::cancelled) co_return reply.error();
  if (!reply) co_return false;  // No voter responded, so there is no evidence of a removal.
  const auto own = [&](const meta::etcd::Member& member) {
    return member.name == options_.node || member_text(member.id) == marker.member;
  };
  co_return std::ranges::none_of(reply->members, own);
}

// Updates this voter's peer URL once per start, because the address may have changed. etcd publishes the client URL
// itself.
io::Task<Result<void>> ManagedEtcd::update_peer_url(EtcdMarker marker, std::optional<RegistrationEntry> registration) {
  if (peer_url_checked_) co_return {};
  HANSA_CO_TRY(const auto reply, co_await members());
  const std::string url = peer_url(options_.etcd);
  for (const auto& member : reply.members) {
    if (member.name != options_.node && member_text(member.id) != marker.member) continue;
    if (std::ranges::find(member.peer_urls, url) == member.peer_urls.end()) {
      // In etcd 3.4, an update makes a learner appear as a voter although Raft has not promoted it. The learner is
      // replaced instead, and its etcd exits when the leader removes it.
      if (member.learner) {
        if (!registration || registration->record.member != member_text(member.id)) co_return {};
        co_return co_await request_registration(registration);
      }
      ports_.log.info("updating the peer address of the local etcd voter", {{"url", url}});
      const auto channel = last_responder_;
      if (!channel) co_return make_error(ErrorCode::unavailable, "no etcd voter is responding");
      HANSA_CO_RETURN_IF_ERROR(co_await channel->member_update(member.id, url, stretched(change_deadline)));
    }
    peer_url_checked_ = true;
  }
  co_return {};
}

io::Task<Result<void>> ManagedEtcd::request_registration(const std::optional<RegistrationEntry>& registration) {
  const std::optional<RegistrationEntry> before = registration;
  if (before && before->record.state == RegistrationState::requested && before->record.disk == options_.disk &&
      before->record.peer_url == peer_url(options_.etcd)) {
    co_return {};
  }
  VoterRegistration record;
  record.state = RegistrationState::requested;
  record.disk = options_.disk;
  record.peer_url = peer_url(options_.etcd);
  record.client_url = client_url(options_.etcd);
  const auto expected_mod = before ? before->mod : 0;
  co_return co_await put_registration(options_.node, std::move(record), expected_mod);
}

io::Task<Result<void>> ManagedEtcd::join_as_learner(RegistrationEntry registration) {
  HANSA_CO_TRY(const auto listed, co_await members());
  registration.record.initial = initial_cluster(listed, registration);
  if (registration.record.initial.empty()) {
    ports_.log.info("the cluster removed this node's etcd learner before it started; registering again",
                    {{"voter", registration.record.member}});
    co_return co_await request_registration(registration);
  }
  auto start = [this, &registration]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(process_.check_version());
    HANSA_RETURN_IF_ERROR(ports_.disk.make_directories(options_.etcd.data_dir));
    HANSA_RETURN_IF_ERROR(process_.archive_data());
    HANSA_RETURN_IF_ERROR(
        write_marker(ports_.disk, options_.etcd.data_dir,
                     {.member = registration.record.member, .disk = options_.disk, .cluster = options_.cluster}));
    return process_.start(EtcdStart::join, registration.record.initial);
  };
  ports_.log.info("starting etcd as a learner; it becomes a voter once it has caught up",
                  {{"voter", registration.record.member}});
  co_return co_await io::blocking(io::Pool::programs, std::move(start));
}

// A learner with other data is not replaced automatically. If the leader is at fault, each replacement would differ
// again, and the archives of their data would fill the disk.
io::Task<Result<void>> ManagedEtcd::verify_learner(RegistrationEntry registration) {
  std::string leader_url;
  {
    const MutexLock guard(mutex_);
    const auto responds = [&registration](const Voter& voter) {
      return voter.responding && member_text(voter.id) == registration.record.member;
    };
    const auto leading = std::ranges::find(cluster_.voters, true, &Voter::leader);
    if (leading == cluster_.voters.end() || std::ranges::none_of(cluster_.voters, responds)) co_return {};
    leader_url = leading->client_url;
  }
  HANSA_CO_TRY(const auto leader, ports_.channels(settings_of(leader_url)));
  HANSA_CO_TRY(const auto learner, ports_.channels(settings_of(client_url(options_.etcd))));
  auto difference = co_await compare_with_leader(*learner, *leader, options_.prefix);
  if (!difference) co_return std::move(difference).error().with_context("failed to compare the learner's data");
  if (!difference->empty()) {
    ports_.log.error("the data of the local etcd differs from the leader's, so it does not become a voter",
                     {{"error", *difference}, {"endpoint", leader_url}});
  }
  registration.record.state = difference->empty() ? RegistrationState::verified : RegistrationState::diverged;
  co_return co_await put_registration(options_.node, std::move(registration.record), registration.mod);
}

io::Task<Result<void>> ManagedEtcd::put_registration(std::string node, VoterRegistration record,
                                                     catalog::Revision mod) {
  catalog::Planner plan = [node, record, mod](const catalog::Planning& planning) {
    return plan_registration(planning, node, record, mod);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_->submit(std::move(plan)));
  co_return {};
}

}  // namespace hansa::managed_etcd
