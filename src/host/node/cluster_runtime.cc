#include "host/node/cluster_runtime.h"

#include <algorithm>

#include "base/io/wait.h"
#include "base/json.h"
#include "catalog/internal_repository.h"
#include "cluster/membership/own_record.h"
#include "cluster/placement/replicas_text.h"
#include "host/node/node_problems.h"

namespace hansa::node {
namespace {

constexpr io::Duration max_lease_wait = std::chrono::seconds(10);  // How long `forget` waits for a lease to expire.

constexpr io::Duration lease_poll_interval = std::chrono::milliseconds(200);

// All repositories share one blob store on disks, so the plane needs no particular one.
io::Task<registry::BlobPlane::Opened> open_manifest_body(registry::BlobPlane* plane, oci::Digest digest) {
  const oci::RepositoryName repository = catalog::internal_repository();
  co_return co_await plane->open(repository, digest);
}

}  // namespace

Result<std::unique_ptr<ClusterRuntime>> ClusterRuntime::open(Parts parts) {
  std::unique_ptr<ClusterRuntime> runtime(new ClusterRuntime(parts));
  runtime->boot_ = parts.identity.next;
  HANSA_TRY(runtime->members_, cluster::Members::open(parts.store, parts.catalog, io::NodeId(parts.identity.node)));
  cluster::MemberDriver::Load load = [raw = runtime.get()] { return raw->load(); };
  runtime->driver_ =
      std::make_unique<cluster::MemberDriver>(parts.store, parts.catalog, parts.ports.log, parts.identity.node,
                                              std::move(load), parts.options.cluster->repair_delay);
  return runtime;
}

io::Task<Result<void>> ClusterRuntime::register_node(catalog::NodeRecord record) {
  co_return co_await driver_->start(std::move(record));
}

void ClusterRuntime::attach_blobs(blob::BlobStore& blobs, blob::BlobMaintenance& files, io::TaskScope& scope) {
  cluster::ReplicationOptions options;
  options.backfill_rate = parts_.options.cluster->backfill_rate;
  // Matches the replicator's concurrency, so that neither a backfill nor a client that joins it has to queue.
  options.max_backfills = parts_.options.cluster->backfill_concurrency;
  const cluster::ReplicationPorts shared{.peers = *parts_.ports.peers,
                                         .members = *members_,
                                         .blobs = blobs,
                                         .catalog = parts_.catalog,
                                         .clock = parts_.ports.clock,
                                         .random = parts_.ports.random,
                                         .log = parts_.ports.log};
  replication_ = std::make_unique<cluster::BlobReplication>(shared, options);
  replication_->run(scope);
  heartbeats_ = std::make_unique<cluster::HeartbeatMonitor>(
      *parts_.ports.peers, *members_, parts_.catalog.peer_records(), parts_.ports.clock, parts_.ports.log, nullptr,
      parts_.ports.cluster_clock, parts_.ports.traffic);
  attach_remote_blobs();
  blob_counter_ =
      std::make_unique<cluster::BlobCounter>(parts_.catalog, parts_.ports.clock, [this] { return down_members(); });
  relays_ = std::make_unique<cluster::Relays>(cluster::Relays::Ports{.peers = *parts_.ports.peers,
                                                                     .replication = *replication_,
                                                                     .heartbeats = *heartbeats_,
                                                                     .blobs = blobs,
                                                                     .clock = parts_.ports.clock,
                                                                     .random = parts_.ports.random,
                                                                     .log = parts_.ports.log});
  client_urls_ = std::make_unique<cluster::ClientUrlMonitor>(cluster::ClientUrlMonitor::Ports{
      .members = *members_, .heartbeats = *heartbeats_, .clock = parts_.ports.clock, .log = parts_.ports.log});
  redirect_selector_ = std::make_unique<cluster::RedirectSelector>(*members_, *heartbeats_, *client_urls_,
                                                                   parts_.ports.clock, parts_.options.cluster->route,
                                                                   parts_.options.cluster->extra_copies.max_bytes);
  exchange_ = std::make_unique<ViewExchange>(parts_.ports.disk, parts_.ports.random, parts_.ports.log,
                                             *parts_.ports.peers, *members_, parts_.store, parts_.options.root);
  cluster::Replicator::Ports ports{.store = parts_.store,
                                   .catalog = parts_.catalog,
                                   .blobs = blobs,
                                   .clock = parts_.ports.clock,
                                   .log = parts_.ports.log,
                                   .node = parts_.identity.node,
                                   .disk = parts_.identity.disk,
                                   .boot = boot_,
                                   .fetch = [fetcher = &replication_->fetcher()](
                                                oci::Digest digest) { return fetcher->backfill(std::move(digest)); },
                                   .next_watermark_number = parts_.next_watermark_number,
                                   .backfill_concurrency = parts_.options.cluster->backfill_concurrency,
                                   .files_verified = parts_.files_verified};
  placement_ = std::make_unique<cluster::PlacementService>(
      cluster::PlacementService::Ports{.replication = shared,
                                       .files = files,
                                       .selector = replication_->selector(),
                                       .disk = parts_.ports.disk,
                                       .may_delete = parts_.may_delete},
      cluster::PlacementService::Options{.root = parts_.options.root,
                                         .min_free_space = parts_.options.cluster->min_free_space,
                                         .drop_delay = parts_.options.cluster->drop_delay});
  placement_->attach(ports);
  replicator_ = std::make_unique<cluster::Replicator>(std::move(ports));
  if (parts_.ports.traffic == nullptr) return;
  traffic_ = std::make_unique<TrafficWatch>(parts_.ports.clock, *parts_.ports.traffic,
                                            TrafficWatch::Self{.id = parts_.identity.node, .boot = boot_},
                                            [this] { return others(); });
}

cluster::ReplicationProgress ClusterRuntime::repair() const {
  if (!replicator_) return {};
  cluster::ReplicationProgress progress = replicator_->progress();
  placement_->add_progress(progress);
  return progress;
}

void ClusterRuntime::attach_remote_blobs() {
  const Ports& ports = parts_.ports;
  const io::DiskSpace space = ports.disk.space(parts_.options.root).value_or(io::DiskSpace());
  const std::uint64_t min_free = cluster::effective_min_free(space, parts_.options.cluster->min_free_space);
  remote_blobs_ = std::make_unique<cluster::RemoteBlobs>(
      cluster::RemoteBlobs::Ports{.catalog = parts_.catalog,
                                  .members = *members_,
                                  .heartbeats = *heartbeats_,
                                  .selector = replication_->selector(),
                                  .chains = replication_->chains(),
                                  .cache = {ports.disk, ports.clock, ports.random, ports.log}},
      // No repository of an imported layout can have this name.
      cluster::RemoteBlobs::Options{.directory = parts_.options.root + "/_copies",
                                    .copies = parts_.options.cluster->extra_copies,
                                    .min_free_space = min_free,
                                    .verify_every = parts_.options.verify_every});
}

void ClusterRuntime::attach_maintenance(maintenance::Ports& ports, registry::BlobPlane& plane) {
  ports.open_body = [&plane](oci::Digest digest) { return open_manifest_body(&plane, std::move(digest)); };
  ports.absent = [this](const oci::Digest& digest) { replicator_->note_absent(digest); };
}

registry::ClusterDependencies ClusterRuntime::registry_parts() {
  return {.peers = *parts_.ports.peers, .members = *members_, .heartbeats = *heartbeats_};
}

std::unique_ptr<registry::BlobPlane> ClusterRuntime::make_plane(catalog::Catalog& catalog, blob::BlobStore& blobs) {
  return std::make_unique<registry::ReplicatedDisks>(
      registry::ReplicatedDisks::Dependencies{.catalog = catalog,
                                              .blobs = blobs,
                                              .replication = *replication_,
                                              .relays = *relays_,
                                              .redirects = *redirect_selector_,
                                              .remote = remote_blobs_.get()});
}

void ClusterRuntime::serve(registry::RegistryService& registry, cluster::PeerDispatch verbs) {
  registry_ = &registry;
  drain_ = std::make_unique<DrainDriver>(
      DrainDriver::Ports{
          .catalog = parts_.catalog, .registry = registry, .clock = parts_.ports.clock, .log = parts_.ports.log},
      parts_.identity.node, parts_.options.cluster->stop_delay);
  if (parts_.ports.peer_directory != nullptr) {
    parts_.ports.peer_directory->set([this](const io::NodeId& id) { return address_of(id); });
  }
  auto dispatch = std::make_shared<cluster::PeerDispatch>(std::move(verbs));
  replication_->serve(*dispatch);
  placement_->serve(*dispatch);
  relays_->serve(*dispatch);
  heartbeats_->serve(*dispatch, boot_);
  members_->set_heartbeats(*heartbeats_);
  exchange_->serve(*dispatch);
  parts_.ports.peers->serve([dispatch](io::NodeId from, io::PeerRequest request) {
    return dispatch->handle(std::move(from), std::move(request));
  });
}

std::optional<std::string> ClusterRuntime::address_of(const io::NodeId& id) const {
  const auto members = members_->members();
  const cluster::MemberState* member = members.find(id);
  if (member == nullptr || member->record.addresses.peer.empty()) return std::nullopt;
  return member->record.addresses.peer;
}

void ClusterRuntime::update_rules(const std::map<std::string, std::string>& changes) {
  driver_->update_settings(changes);
  const auto replicas = changes.find(std::string(cluster::replicas_rule));
  if (scope_ == nullptr || replicas == changes.end() || replicas->second.empty()) return;
  replica_setting_.follow_configuration(*scope_);
}

void ClusterRuntime::run_for_pulls(io::TaskScope& scope) {
  remote_blobs_->run(scope);
  heartbeats_->run(scope, parts_.ports.control);
  blob_counter_->run(scope);
}

void ClusterRuntime::run(io::TaskScope& scope) {
  scope_ = &scope;
  if (parts_.options.cluster->rules.contains(std::string(cluster::replicas_rule)))
    replica_setting_.follow_configuration(scope);
  driver_->run(scope);
  replicator_->run(scope);
  placement_->run(scope);
  if (parts_.ports.url_prober != nullptr && cluster::ever_redirects(parts_.options.cluster->route)) {
    client_urls_->run(scope, *parts_.ports.url_prober);
  }
  if (traffic_) traffic_->run(scope);
  scope.spawn("drain", drain_->run());
  scope.spawn("expire relays", relays_->expire_loop());
  scope.spawn("compare views", exchange_->compare_loop());
}

MemberHealth& ClusterRuntime::open_health(std::function<void()> on_filled) {
  health_ = std::make_unique<MemberHealth>(MemberHealth::Ports{.catalog = parts_.catalog,
                                                               .members = *members_,
                                                               .heartbeats = *heartbeats_,
                                                               .replicator = *replicator_,
                                                               .voter = parts_.options.cluster->own_voter,
                                                               .registered = [this] { return scope_ != nullptr; },
                                                               .on_filled = std::move(on_filled)});
  return *health_;
}

void ClusterRuntime::end() {
  if (registry_ != nullptr) {
    parts_.ports.peers->serve([](io::NodeId, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
      co_return make_error(ErrorCode::unavailable, "this member is stopping");
    });
  }
  if (parts_.ports.peer_directory != nullptr) parts_.ports.peer_directory->set(nullptr);
  driver_->end();
}

catalog::AliveRecord ClusterRuntime::load() {
  catalog::AliveRecord record;
  if (registry_ != nullptr) record.uploads = registry_->open_uploads();
  if (const auto space = parts_.ports.disk.space(parts_.options.root)) {
    record.disk_total = space->total;
    record.disk_available = space->available;
  }
  record.may_leave_at = drain_ ? drain_->may_leave_at() : 0;
  record.applied = parts_.store.health().applied;
  const auto repair = this->repair();
  record.missing = repair.pending + repair.exceptions;
  record.missing_bytes = repair.bytes;
  cluster::set_hints(record, {.scanning = !repair.scanned && record.missing > 0,
                              .reaches_peers = heartbeats_ && heartbeats_->reaches_any()});
  record.full = repair.full;
  record.surplus = repair.surplus;
  record.surplus_bytes = repair.surplus_bytes;
  record.filled_bytes = repair.backfilled_bytes;
  record.seconds_left = repair.time_left ? std::optional<std::uint64_t>(repair.time_left->count()) : std::nullopt;
  if (parts_.ports.traffic != nullptr) {
    record.sent = parts_.ports.traffic->sent();
    record.received = parts_.ports.traffic->received();
  }
  parts_.members_known = std::max<std::size_t>(members_->members().size(), 1);
  return record;
}

// Returns nothing while the metadata store is unreachable, because the liveness records in the view are then out of
// date.
std::vector<cluster::TrafficHistory::Sample> ClusterRuntime::others() const {
  std::vector<cluster::TrafficHistory::Sample> out;
  if (!parts_.store.health().reachable) return out;
  for (const auto& member : members_->members()) {
    if (!member.alive || member.id.value() == parts_.identity.node) continue;
    out.push_back({.id = member.id.value(),
                   .boot = member.record.boot,
                   .sent = member.load.sent,
                   .received = member.load.received});
  }
  return out;
}

std::set<std::string> ClusterRuntime::down_members() const {
  const bool reachable = parts_.store.health().reachable;
  std::set<std::string> down;
  for (const auto& member : members_->members()) {
    if (!cluster::is_alive(member.alive, heartbeats_->responds(member.id), reachable)) down.insert(member.id.value());
  }
  return down;
}

ClusterRuntime::MemberCount ClusterRuntime::count_members() const {
  const std::size_t all = members_->members().size();
  return {.all = all, .alive = all - std::min(all, down_members().size())};
}

// ---- for the operator -------------------------------------------------------------------------------------------

Result<cluster::StatusInput> ClusterRuntime::collect_status() {
  const auto health = parts_.store.health();
  HANSA_TRY(auto input,
            parts_.catalog.read(cluster::status_input, parts_.options.cluster->cluster, parts_.identity.node));
  const cluster::MemberList members = members_->members();
  for (auto& member : input.members) {
    if (const auto* known = members.find(member.state.id)) member.state.alive |= known->alive;
    member.silent = !heartbeats_->responds(member.state.id);
    member.state.alive = cluster::is_alive(member.state.alive, !member.silent, health.reachable);
    if (!member.silent) member.condition = heartbeats_->condition_of(member.state.id);
    member.speed = parts_.catalog.peer_records().of(member.state.id);
    const auto report = heartbeats_->report(member.state.id);
    member.backlog = report.backlog;
    member.cut_downloads = report.cut_downloads;
    member.avoided = heartbeats_->avoided_by(member.state.id);
  }
  input.metadata_writable = health.reachable && !health.out_of_space;
  input.blobs = blob_counter_->count();
  if (parts_.options.cluster->voters) {
    auto summary = parts_.options.cluster->voters();
    input.voters = std::move(summary.shown);
    input.needed_voters = std::move(summary.needed);
    input.also_degraded = std::move(summary.degraded);
  }
  if (!health.reachable && health.slow_commit < reported_commit_latency) {
    input.also_degraded.emplace_back("this member cannot reach the metadata store, or etcd has no quorum");
  }
  if (!health.alarm.empty()) {
    input.also_degraded.push_back(
        "the metadata store has an active alarm: " + health.alarm +
        "; no content is deleted until `hansa cluster clear-alarm`; see docs/how-to/recover-a-cluster.md");
  }
  for (const std::string& endpoint : health.diverged) {
    input.also_degraded.push_back("the data of etcd at " + endpoint + " differs from that of the other voters");
  }
  if (!health.space_problem.empty()) input.also_degraded.push_back(health.space_problem);
  if (std::string problem = replica_setting_.problem(); !problem.empty())
    input.also_degraded.push_back(std::move(problem));
  add_routing_status(input);
  for (std::string& problem : heartbeats_->wrong_clocks()) input.also_degraded.push_back(std::move(problem));
  const auto replication = replicator_->progress();
  input.metadata = {.reachable = health.reachable,
                    .applied = health.applied,
                    .target = health.target,
                    .loading = health.loading,
                    .loaded_keys = health.loaded_keys,
                    .alarm = health.alarm,
                    .version = health.version,
                    .db_size = health.db_size,
                    .out_of_space = health.out_of_space,
                    .blobs_pending = replication.pending,
                    .watermark_exceptions = replication.exceptions};
  if (traffic_) input.history = traffic_->show();
  for (auto& member : input.members) {
    if (!traffic_ || member.state.id.value() != parts_.identity.node) continue;
    member.state.load.sent = parts_.ports.traffic->sent();
    member.state.load.received = parts_.ports.traffic->received();
  }
  return input;
}

void ClusterRuntime::add_routing_status(cluster::StatusInput& input) const {
  for (const auto& problem : client_urls_->problems()) {
    input.also_degraded.push_back("member " + problem.id.value() + " " + problem.description);
  }
  std::vector<std::string> urls;
  for (const auto& member : input.members) urls.push_back(member.state.record.addresses.client);
  input.balancing =
      cluster::balancing_limits(parts_.options.cluster->route, urls, redirect_selector_->has_served_indirect_client());
}

Result<cluster::MemberNames> ClusterRuntime::member_names() {
  HANSA_TRY(const auto nodes, parts_.catalog.read(&catalog::Snapshot::nodes));
  cluster::MemberNames names;
  for (const auto& node : nodes) names.add(node.id, node.record);
  return names;
}

io::Task<Result<std::string>> ClusterRuntime::may_stop(std::string id) {
  if (id.empty()) id = parts_.identity.node;
  HANSA_CO_TRY(const auto input, collect_status());
  HANSA_CO_TRY(const auto node, parts_.catalog.read(&catalog::Snapshot::node, id));
  auto answer = cluster::may_stop(id, input);
  if (node && node->record.drained && !input.needed_voters.contains(id))
    answer = {.may = true, .reason = "it was drained and has left the cluster"};
  co_return encode_fields(cluster::describe_may_stop(input, id, answer));
}

io::Task<Result<std::string>> ClusterRuntime::drain(std::string id) {
  {
    HANSA_CO_TRY(const auto input, collect_status());
    auto answer = cluster::may_drain(id, input);
    if (!answer.may) co_return make_error(ErrorCode::referenced, std::move(answer.reason));
  }
  catalog::Planner plan = [id](const catalog::Planning& planning) { return plan_drain(planning, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.catalog.submit(std::move(plan)));
  co_return "draining member " + id +
      ": it reports not ready, and leaves the cluster once the other members have its blobs and uploads";
}

io::Task<Result<std::string>> ClusterRuntime::undrain(std::string id) {
  catalog::Planner plan = [id](const catalog::Planning& planning) { return plan_undrain(planning, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.catalog.submit(std::move(plan)));
  co_return "cancelled the drain of member " + id +
      ": it accepts new content again; if it has already left, start it to rejoin";
}

io::Task<Result<std::string>> ClusterRuntime::forget(std::string id) {
  // The status shows a silent member as down, but its lease may last a few more seconds, for example after a restore.
  const auto is_expiring = [&](const cluster::MemberState& member) {
    return member.id.value() == id && member.alive && !heartbeats_->responds(member.id);
  };
  const auto alive = parts_.catalog.read(&catalog::Snapshot::alive, id);
  const io::Duration added = alive && *alive ? (*alive)->record.added_ttl() : io::Duration();
  for (io::Duration waited{}; waited < parts_.store.stretched(max_lease_wait) + added; waited += lease_poll_interval) {
    if (std::ranges::none_of(members_->members(), is_expiring)) break;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(lease_poll_interval));
  }
  catalog::Planner plan = [id](const catalog::Planning& planning) { return plan_forget(planning, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.catalog.submit(std::move(plan)));
  co_return "removed member " + id + " from the cluster; if it starts again, it rejoins as a new member";
}

io::Task<Result<std::string>> ClusterRuntime::operate(Operation operation) {
  if (operation.kind == Operation::Kind::clear_alarm) {
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.store.clear_alarm());
    co_return std::string("cleared the alarm");
  }
  if (operation.kind == Operation::Kind::replicas) co_return co_await replica_setting_.set(operation.replicas);
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.catalog.barrier());
  HANSA_CO_TRY(const auto names, member_names());
  HANSA_CO_TRY(std::string id, names.resolve(operation.member));
  if (operation.kind == Operation::Kind::may_stop) co_return co_await may_stop(std::move(id));
  auto change = operation.kind == Operation::Kind::drain     ? drain(id)
                : operation.kind == Operation::Kind::undrain ? undrain(id)
                                                             : forget(id);
  auto answer = co_await std::move(change);
  if (answer) co_return names.in_text(*answer);
  Error error = std::move(answer).error();
  error.message = names.in_text(error.message);
  co_return error;
}

}  // namespace hansa::node
