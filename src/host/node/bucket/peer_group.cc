#include "host/node/bucket/peer_group.h"

#include <algorithm>
#include <utility>

#include "base/io/every.h"
#include "base/io/problems.h"
#include "base/io/wakeup.h"

namespace hansa::node {

// Counts the peer requests in progress. A start can fail while the listener is open, and must then wait for them before
// it destroys what they use.
class PeerGroup::RunningRequests {
 public:
  static io::Task<Result<io::PeerResponse>> handle(std::shared_ptr<RunningRequests> self,
                                                   std::shared_ptr<const cluster::PeerDispatch> dispatch,
                                                   io::NodeId from, io::PeerRequest request) {
    if (!self->enter()) co_return make_error(ErrorCode::unavailable, "this member is stopping");
    const std::unique_ptr<RunningRequests, void (*)(RunningRequests*)> entered(
        self.get(), [](RunningRequests* requests) { requests->leave(); });
    co_return co_await dispatch->handle(std::move(from), std::move(request));
  }
  void close() {
    const MutexLock guard(mutex_);
    closed_ = true;
  }
  io::Task<Result<void>> until_idle() {
    return left_.wait([this] {
      mutex_.assume_held();
      return running_ == 0;
    });
  }

 private:
  bool enter() {
    const MutexLock guard(mutex_);
    if (!closed_) ++running_;
    return !closed_;
  }
  void leave() {
    const MutexLock guard(mutex_);
    --running_;
    left_.notify();
  }

  Mutex mutex_;
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
  std::size_t running_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Condition left_{mutex_, "the requests of peers"};
};

Result<std::unique_ptr<PeerGroup>> PeerGroup::open(Parts parts, catalog::NodeRecord record) {
  HANSA_ASSERT(parts.ports.peers != nullptr, "a member needs a peer network");
  HANSA_TRY(auto members, cluster::Members::open(parts.store, parts.catalog, io::NodeId(parts.options.bucket->node)));
  return std::unique_ptr<PeerGroup>(new PeerGroup(parts, std::move(members), std::move(record)));
}

PeerGroup::PeerGroup(Parts parts, std::unique_ptr<cluster::Members> members, catalog::NodeRecord record)
    : parts_(parts),
      members_(std::move(members)),
      heartbeats_(
          *parts.ports.peers, *members_, parts.catalog.peer_records(), parts.ports.clock, parts.ports.log,
          [this] { return sample_load(); }, parts.ports.cluster_clock, parts.ports.traffic),
      member_(
          {.store = parts.store,
           .catalog = parts.catalog,
           .members = *members_,
           .heartbeats = heartbeats_,
           .clock = parts.ports.clock,
           .log = parts.ports.log},
          std::move(record),
          {.lease_ttl = parts.options.bucket->etcd_lease, .cleanup_interval = parts.options.bucket->cleanup_interval}),
      exchange_(parts.ports.disk, parts.ports.random, parts.ports.log, *parts.ports.peers, *members_, parts.store,
                parts.options.root),
      requests_(std::make_shared<RunningRequests>()) {
  if (parts.ports.traffic == nullptr) return;
  const std::string& id = members_->self().value();
  traffic_ =
      std::make_unique<TrafficWatch>(parts.ports.clock, *parts.ports.traffic, TrafficWatch::Self{.id = id, .boot = id},
                                     [this] { return traffic_of_others(); });
}

void PeerGroup::serve(registry::RegistryService& registry, cluster::PeerDispatch verbs) {
  registry_ = &registry;
  if (parts_.ports.peer_directory != nullptr) {
    parts_.ports.peer_directory->set([this](const io::NodeId& id) { return address_of(id); });
  }
  auto dispatch = std::make_shared<cluster::PeerDispatch>(std::move(verbs));
  heartbeats_.serve(*dispatch, members_->self().value());
  exchange_.serve(*dispatch, cluster_secret(parts_.stored_secret, parts_.options.bucket->secret_file.current));
  if (meta::log::Store* store = parts_.log_store) {
    for (const std::string_view verb : {meta::log::append_verb, meta::log::entries_verb, meta::log::position_verb}) {
      dispatch->on(std::string(verb),
                   [store](io::NodeId, io::PeerRequest request) { return store->handle_peer(std::move(request)); });
    }
  }
  parts_.ports.peers->serve([requests = requests_, dispatch](io::NodeId from, io::PeerRequest request) {
    return RunningRequests::handle(requests, dispatch, std::move(from), std::move(request));
  });
}

meta::log::Peers PeerGroup::known_members() const {
  std::vector<io::NodeId> ids;
  for (const auto& member : members_->members()) {
    // A member with this node's address is an earlier run of it.
    if (member.record.addresses.peer != parts_.options.cluster->peer) ids.push_back(member.id);
  }
  return {.network = parts_.ports.peers, .self = members_->self(), .ranked = [ids] { return ids; }};
}

bucket::Peers PeerGroup::cache_peers() const {
  auto responding = [this] {
    std::vector<io::NodeId> ids;
    for (const auto& member : members_->members()) {
      const bool usable =
          member.id != members_->self() && heartbeats_.fresh(member.id) && !heartbeats_.leaving(member.id);
      if (usable && !members_->avoids(member.id)) ids.push_back(member.id);
    }
    return ids;
  };
  return {.network = parts_.ports.peers,
          .self = members_->self(),
          .responding = std::move(responding),
          .records = &parts_.catalog.peer_records()};
}

io::Task<Result<void>> PeerGroup::register_node(io::TaskScope& scope) {
  HANSA_CO_RETURN_IF_ERROR(co_await member_.start());
  member_.run(scope);
  scope.spawn("compare views", exchange_.compare_loop());
  if (parts_.log_store == nullptr) co_return {};
  const io::Period period = io::now_and_after(parts_.options.bucket->log.timings.poll_interval);
  scope.spawn("publish the contacts", io::every(period, [this] { return publish_contacts(); },
                                                {parts_.ports.log, LogLevel::debug, "failed to publish the contacts"}));
  co_return {};
}

// The member with the lowest id writes the object, and only after a change, so an idle cluster makes no request for it.
io::Task<Result<void>> PeerGroup::publish_contacts() {
  std::map<std::string, std::string> addresses;
  for (const auto& member : members_->members()) {
    if (member.id != members_->self() && (!is_up(member.id) || heartbeats_.leaving(member.id))) continue;
    addresses.emplace(member.id.value(), member.record.addresses.peer);
    if (addresses.size() > max_contacts) addresses.erase(std::prev(addresses.end()));
  }
  if (addresses.empty() || addresses.begin()->first != members_->self().value()) {
    published_ = {};
    co_return {};
  }
  const Contacts contacts{.secret = parts_.stored_secret, .addresses = std::move(addresses)};
  if (contacts == published_) co_return {};
  HANSA_CO_TRY(const std::uint64_t bytes, co_await exchange_.view_bytes());
  if (bytes < parts_.options.bucket->min_copied_view_bytes) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await write_contacts(parts_.ports, parts_.options, contacts));
  published_ = contacts;
  co_return {};
}

void PeerGroup::run(io::TaskScope& scope) {
  if (parts_.log_store != nullptr) {
    parts_.log_store->set_peers({.network = parts_.ports.peers,
                                 .self = members_->self(),
                                 .ranked = [this] { return ranked_writers(); },
                                 .records = &parts_.catalog.peer_records()});
  }
  members_->set_heartbeats(heartbeats_);
  heartbeats_.run(scope, parts_.ports.control);
  if (traffic_) traffic_->run(scope);
}

void PeerGroup::stop_serving() {
  requests_->close();
  if (parts_.log_store != nullptr) parts_.log_store->set_peers({});
  if (parts_.ports.peer_directory != nullptr) parts_.ports.peer_directory->set(nullptr);
}

io::Task<void> PeerGroup::await_requests() {
  [[maybe_unused]] const auto idle = co_await io::uncancelled(requests_->until_idle());
}

cluster::MemberLoad PeerGroup::sample_load() const {
  cluster::MemberLoad load;
  load.uploads = registry_->open_uploads();
  if (const auto space = parts_.ports.disk.space(parts_.options.root)) {
    load.disk_total = space->total;
    load.disk_available = space->available;
  }
  load.applied = parts_.store.health().applied;
  if (parts_.ports.traffic != nullptr) {
    load.sent = parts_.ports.traffic->sent();
    load.received = parts_.ports.traffic->received();
  }
  parts_.members_known = std::max<std::size_t>(members_->members().size(), 1);
  return load;
}

// A member that is about to stop comes last, so that the writer changes before it is gone. A slow one comes
// just before it, because every commit waits for the writer.
std::vector<io::NodeId> PeerGroup::ranked_writers() const {
  std::vector<io::NodeId> ids{members_->self()};
  for (const auto& member : members_->members()) {
    if (member.id != members_->self() && heartbeats_.fresh(member.id)) ids.push_back(member.id);
  }
  std::vector<io::NodeId> ranked;
  std::vector<io::NodeId> avoided;
  std::vector<io::NodeId> leaving;
  std::ranges::sort(ids);
  for (io::NodeId& id : ids) {
    auto& group = heartbeats_.leaving(id) ? leaving : members_->avoids(id) ? avoided : ranked;
    group.push_back(std::move(id));
  }
  ranked.insert(ranked.end(), avoided.begin(), avoided.end());
  ranked.insert(ranked.end(), leaving.begin(), leaving.end());
  heartbeats_.follow(ranked.front());
  return ranked;
}

std::optional<std::string> PeerGroup::address_of(const io::NodeId& id) const {
  const auto members = members_->members();
  const cluster::MemberState* member = members.find(id);
  if (member == nullptr || member->record.addresses.peer.empty()) return std::nullopt;
  return member->record.addresses.peer;
}

std::vector<cluster::TrafficHistory::Sample> PeerGroup::traffic_of_others() const {
  std::vector<cluster::TrafficHistory::Sample> out;
  for (const auto& member : members_->members()) {
    if (member.id == members_->self() || !heartbeats_.fresh(member.id)) continue;
    const cluster::MemberLoad load = heartbeats_.report(member.id).load;
    out.push_back({.id = member.id.value(), .boot = member.record.boot, .sent = load.sent, .received = load.received});
  }
  return out;
}

// A member that has just registered has not been pinged yet.
bool PeerGroup::is_up(const io::NodeId& id) const {
  return parts_.catalog.peer_records().state_of(id) != io::PeerState::down;
}

void PeerGroup::add_status(Status& status) const {
  const auto members = members_->members();
  const auto is_alive = [this](const cluster::MemberState& member) { return is_up(member.id); };
  status.members = members.size();
  status.members_alive = static_cast<std::uint64_t>(std::ranges::count_if(members, is_alive));
  status.view_differences = exchange_.differences();
}

void PeerGroup::add_status(cluster::StatusInput& input) const {
  bool registered = false;
  for (auto& member : input.members) {
    const io::NodeId& id = member.state.id;
    cluster::HeartbeatMonitor::Report report = heartbeats_.report(id);
    member.state.alive = is_up(id);
    member.silent = !member.state.alive;
    member.error = std::move(report.error);
    member.state.load = report.load;
    member.backlog = report.backlog;
    member.cut_downloads = report.cut_downloads;
    member.avoided = heartbeats_.avoided_by(id);
    if (member.state.alive) member.condition = heartbeats_.condition_of(id);
    member.speed = parts_.catalog.peer_records().of(id);
    if (id == members_->self()) {
      registered = true;
      member.state.load.applied = input.newest;
    }
    if (report.reverse_error.empty()) continue;
    input.also_degraded.push_back("member " + id.value() + " cannot reach this node at " +
                                  parts_.options.cluster->peer + " (" + report.reverse_error +
                                  "); check the network, or set cluster.node.peer");
  }
  for (std::string& problem : heartbeats_.wrong_clocks()) input.also_degraded.push_back(std::move(problem));
  if (!registered) {
    input.also_degraded.emplace_back("this node is not registered; its log says why");
    for (const problems::Problem& problem : problems::current(parts_.ports.log, problems::Scope::node)) {
      input.also_degraded.push_back("this node " + problem.text);
    }
  }
  if (traffic_) input.history = traffic_->show();
}

io::Task<Result<std::string>> PeerGroup::forget(std::string id) {
  if (heartbeats_.responds(io::NodeId(id))) {
    co_return make_error(ErrorCode::conflict, "member " + id + " is alive; stop it, and it leaves by itself");
  }
  catalog::Planner plan = [id](const catalog::Planning& planning) { return plan_unregister(planning, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.catalog.submit(std::move(plan)));
  co_return "removed member " + id + " from the cluster; if it is still running, it registers again";
}

}  // namespace hansa::node
