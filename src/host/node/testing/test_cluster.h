// TestCluster runs several cluster members in one simulated world. Each member has its own blob store, registry and
// connection to the shared metadata store, and can reach the others over a simulated network.
//
//   TestCluster fixture(3);                  // Nodes n1, n2 and n3. A write needs two replicas.
//   fixture["n1"].push_blob("team/app", "text");
//   fixture["n2"].pull_blob("team/app", digest("text"));
//   fixture["n1"].store.reachable = false;   // Disconnects n1 from the metadata store.
//   fixture.stop("n3");                      // Ends the process, but keeps its disk and its node record.
//
// All members use the same SQLite file as their view, so views never lag. The tests of meta/etcd cover lagging views.
#pragma once

#include "catalog/plan/member_plan.h"
#include "catalog/testing/fixture.h"
#include "cluster/membership/members.h"
#include "host/node/testing/fixture.h"
#include "registry/plane/replicated_disks.h"
#include "registry/service.h"
#include "sim/ports/network.h"
#include "store/blob/disk/disk_store.h"

#include "net/cloud/url.h"

namespace hansa::registry::testing {

using node::testing::digest;
using node::testing::fails_with;
using node::testing::image;
using node::testing::name;
using node::testing::ref;

// One member's connection to the shared metadata store. Tests can disconnect it.
class StoreConnection final : public meta::MetadataStore {
 public:
  explicit StoreConnection(catalog::testing::Fixture& shared) : shared_(shared) {}
  bool reachable = true;
  std::uint64_t commits = 0;  // Includes failed attempts.
  std::uint64_t barriers = 0;

  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return shared_.store->snapshot(); }
  io::Task<Result<meta::BarrierResult>> barrier() override {
    ++barriers;
    if (!reachable) co_return unreachable_error();
    co_return co_await shared_.store->barrier();
  }
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override {
    ++commits;
    if (!reachable) co_return unreachable_error();
    co_return co_await shared_.store->commit(std::move(commit));
  }
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return shared_.store->follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return shared_.store->lease(ttl); }

 private:
  static Error unreachable_error() {
    return make_error(ErrorCode::unavailable, "the metadata store cannot be reached");
  }
  catalog::testing::Fixture& shared_;
};

// Probes http://ID.example:5000 with a call to member ID, so that probes are subject to the faults of the network.
class PeerProber final : public cluster::UrlProber {
 public:
  explicit PeerProber(io::PeerNetwork& peers) : peers_(peers) {}
  std::map<std::string, std::string> misdirected;  // For a member id, the member that answers at its URL instead.
  std::uint64_t pooled_probes = 0;
  std::uint64_t fresh_probes = 0;

  io::Task<Result<cluster::ProbeAnswer>> probe(std::string url, cluster::ProbeConnection connection) override {
    ++(connection == cluster::ProbeConnection::fresh ? fresh_probes : pooled_probes);
    const std::string host = cloud::parse_endpoint(url).value_or(cloud::Endpoint()).host();
    std::string id = host.substr(0, host.find('.'));
    if (misdirected.contains(id)) id = misdirected.at(id);
    auto call = peers_.call(io::NodeId(id), {.verb = "ping", .arguments = "{}", .body = nullptr});
    const auto answered = co_await io::with_deadline(cluster::min_lost_probe_time, std::move(call));
    if (!answered) co_return answered.error();
    co_return cluster::ProbeAnswer{.status = 200, .node = id};
  }

 private:
  io::PeerNetwork& peers_;
};

// One node of a TestCluster.
class Member {
 public:
  Member(catalog::testing::Fixture& shared, sim::SimNetwork& network, const std::string& id)
      : executor(shared.world, id),
        clock(shared.world, id),
        disk(shared.world, id),
        random(shared.world.random(id + "/random")),
        store(shared),
        id_(id),
        shared_(shared),
        network_(network) {
    EXPECT_TRUE(disk.make_directories("/data"));
  }
  ~Member() { stop(); }

  void start() {
    catalog = opened(
        catalog::Catalog::open(store, [this] { return shared_.store->read(); }, shared_.view, clock, random, log));
    blob::disk::DiskStoreOptions options;
    options.root = "/data";
    options.node = id_;
    options.disk = "disk-" + id_.substr(1);
    options.verify_every = verify_every;
    options.max_quarantined = 100;  // The value that cluster members use.
    options.current_tick = [this] { return catalog->newest_tick(); };
    options.on_corrupt = [this](const oci::Digest& digest) { damaged.push_back(digest); };
    blobs = opened(blob::disk::DiskBlobStore::open(disk, clock, random, log, std::move(options)));
    members = opened(cluster::Members::open(store, *catalog, io::NodeId(id_)));
    peer = std::make_unique<sim::SimPeer>(network_, io::NodeId(id_), executor);
    replication = std::make_unique<cluster::BlobReplication>(cluster::BlobReplication::Ports{.peers = *peer,
                                                                                             .members = *members,
                                                                                             .blobs = *blobs,
                                                                                             .catalog = *catalog,
                                                                                             .clock = clock,
                                                                                             .random = random,
                                                                                             .log = log},
                                                             replication_options);
    heartbeats = std::make_unique<cluster::HeartbeatMonitor>(*peer, *members, catalog->peer_records(), clock, log,
                                                             nullptr, nullptr, &traffic);
    relays = std::make_unique<cluster::Relays>(cluster::Relays::Ports{.peers = *peer,
                                                                      .replication = *replication,
                                                                      .heartbeats = *heartbeats,
                                                                      .blobs = *blobs,
                                                                      .clock = clock,
                                                                      .random = random,
                                                                      .log = log});
    prober = std::make_unique<PeerProber>(*peer);
    client_urls = std::make_unique<cluster::ClientUrlMonitor>(
        cluster::ClientUrlMonitor::Ports{.members = *members, .heartbeats = *heartbeats, .clock = clock, .log = log});
    redirects = std::make_unique<cluster::RedirectSelector>(*members, *heartbeats, *client_urls, clock,
                                                            cluster::Route::redirect, extra_copies.max_bytes);
    remote = std::make_unique<cluster::RemoteBlobs>(
        cluster::RemoteBlobs::Ports{.catalog = *catalog,
                                    .members = *members,
                                    .heartbeats = *heartbeats,
                                    .selector = replication->selector(),
                                    .chains = replication->chains(),
                                    .cache = {disk, clock, random, log}},
        cluster::RemoteBlobs::Options{.directory = "/data/_copies", .copies = extra_copies});
    plane = std::make_unique<ReplicatedDisks>(ReplicatedDisks::Dependencies{.catalog = *catalog,
                                                                            .blobs = *blobs,
                                                                            .replication = *replication,
                                                                            .relays = *relays,
                                                                            .redirects = *redirects,
                                                                            .remote = remote.get()});
    registry =
        make_registry(*catalog, *plane, random, log,
                      {.secret = "the cluster's", .max_uploads = max_uploads, .max_staleness = std::chrono::hours(1)},
                      ClusterDependencies{.peers = *peer, .members = *members, .heartbeats = *heartbeats});
    dispatch = {};
    replication->serve(dispatch);
    relays->serve(dispatch);
    heartbeats->serve(dispatch, "boot-" + id_);
    scope = std::make_unique<io::TaskScope>(executor);
    replication->run(*scope);
    executor.post([this] { heartbeats->run(*scope); });
    executor.post([this] { remote->run(*scope); });
    registry->serve(dispatch);
    peer->serve([this](io::NodeId from, io::PeerRequest request) {
      ++asked[request.verb];
      return dispatch.handle(std::move(from), std::move(request));
    });
  }
  // Starts the probes of client URLs, without which this member redirects no client.
  void start_probes() {
    executor.post([this] { client_urls->run(*scope, *prober); });
  }
  void stop() {
    if (!peer) return;
    sim::run(shared_.world, executor, scope->close());
    sim::run(shared_.world, executor, peer->close());
    registry.reset();
    plane.reset();
    remote.reset();
    redirects.reset();
    client_urls.reset();
    prober.reset();
    relays.reset();
    heartbeats.reset();
    replication.reset();
    peer.reset();
    members.reset();
    blobs.reset();
    catalog.reset();
  }

  // Reports what an HTTP server would: `load` bytes to go, and whether the link is full.
  void set_backlog(std::uint64_t load, bool link_full) {
    traffic.report_backlog(this, {.bytes_to_go = load, .load = load, .held_by_pacing = link_full});
  }

  sim::World& world() { return shared_.world; }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(shared_.world, executor, std::move(task));
  }
  auth::Access as(std::string user) const { return {auth::Identity{.user = std::move(user), .groups = {}}, rights}; }
  auth::Access alice() const { return as("alice"); }

  // ---- Client requests ----

  Result<void> push_blob(std::string_view repository, const std::string& content) {
    io::MemorySource source(as_bytes(content));
    return run(registry->push_blob(alice(), name(repository), digest(content), source));
  }
  Result<ManifestPushed> push_manifest(std::string_view repository, std::string_view reference, std::string body) {
    return run(registry->put_manifest(alice(), name(repository), node::testing::Fixture::manifest(reference, body)));
  }
  Result<BlobContent> get_blob(std::string_view repository, const oci::Digest& wanted, BlobPull pull) {
    return run(registry->get_blob(alice(), name(repository), wanted, std::move(pull)));
  }
  // Returns the blob's content, or the name of the error code.
  std::string pull_blob(std::string_view repository, const oci::Digest& wanted) {
    auto got = run(registry->get_blob(alice(), name(repository), wanted));
    return got ? run(read_all(got->reader)) : std::string(to_string(got.error().code));
  }
  std::string pull(std::string_view repository, std::string_view reference) {
    auto got = run(registry->get_manifest(alice(), name(repository), ref(reference)));
    return got ? *got->body : std::string(to_string(got.error().code));
  }
  static io::Task<std::string> read_all(std::shared_ptr<blob::BlobReader> reader) {
    std::string bytes(reader->size(), '\0');
    std::size_t at = 0;
    while (at < bytes.size()) {
      auto got = co_await reader->read(at, Bytes(reinterpret_cast<std::byte*>(bytes.data()), bytes.size()).subspan(at));
      if (!got) co_return std::string(to_string(got.error().code));
      at += *got;
    }
    co_return bytes;
  }
  static std::string path_of(const oci::Digest& wanted) {
    return "/data/blobs/sha256/" + wanted.hex().substr(0, 2) + "/" + wanted.hex();
  }
  bool has_file(const oci::Digest& wanted) { return disk.info(path_of(wanted)).has_value(); }
  std::size_t staged_files() { return run(blobs->list_staged())->size(); }

  sim::SimExecutor executor;
  sim::SimClock clock;
  sim::SimDisk disk;
  sim::SimRandom random;
  NullLogger log;
  StoreConnection store;
  std::shared_ptr<node::testing::Rights> rights = std::make_shared<node::testing::Rights>();
  io::Duration verify_every = std::chrono::hours(24);  // Takes effect at the next start().
  std::vector<oci::Digest> damaged;                    // The blobs that the store has reported as corrupt.
  std::map<std::string, int> asked;                    // The number of peer requests received, by verb.
  std::size_t max_uploads = 1000;                      // Takes effect at the next start().
  cluster::ExtraCopySettings extra_copies;             // Takes effect at the next start().
  // Takes effect at the next start(). Low limits let tests go beyond them with few blobs.
  cluster::ReplicationOptions replication_options{.max_fetches = 16, .max_serves = 64};
  io::Traffic traffic;
  std::unique_ptr<meta::Lease> alive;
  std::unique_ptr<catalog::Catalog> catalog;
  std::unique_ptr<blob::disk::DiskBlobStore> blobs;
  std::unique_ptr<cluster::Members> members;
  std::unique_ptr<sim::SimPeer> peer;
  std::unique_ptr<cluster::BlobReplication> replication;
  std::unique_ptr<cluster::HeartbeatMonitor> heartbeats;
  std::unique_ptr<cluster::Relays> relays;
  std::unique_ptr<io::TaskScope> scope;
  std::unique_ptr<PeerProber> prober;
  std::unique_ptr<cluster::ClientUrlMonitor> client_urls;
  std::unique_ptr<cluster::RedirectSelector> redirects;
  std::unique_ptr<cluster::RemoteBlobs> remote;
  std::unique_ptr<BlobPlane> plane;
  std::unique_ptr<RegistryService> registry;
  cluster::PeerDispatch dispatch;

 private:
  template <class T>
  static T opened(Result<T> result) {
    HANSA_ASSERT(result.has_value(), "failed to open a component of the test cluster");
    return *std::move(result);
  }
  const std::string id_;
  catalog::testing::Fixture& shared_;
  sim::SimNetwork& network_;
};

class TestCluster {
 public:
  explicit TestCluster(std::size_t count) : network(shared.world) {
    std::vector<std::string> ids;
    for (std::size_t i = 1; i <= count; ++i) {
      const std::string id = ids.emplace_back("n" + std::to_string(i));
      members_.emplace(id, std::make_unique<Member>(shared, network, id));
      register_start(id);
      (*this)[id].start();
    }
    set_layout(ids, std::min<std::uint64_t>(count, catalog::durable_copies));
  }

  void set_layout(std::vector<std::string> ids, std::uint64_t write_copies,
                  std::uint64_t replicas = catalog::all_replicas) {
    catalog::ClusterLayout layout;
    layout.number = 2;
    layout.members = std::move(ids);
    layout.write_copies = write_copies;
    layout.replicas = replicas;
    shared.must([layout](const catalog::Planning& p) -> Result<catalog::Plan> {
      meta::Commit commit{p.operation, {}, {{std::string(catalog::keys::layout), encode(layout), 0}}, {}};
      return catalog::Plan{std::move(commit), std::nullopt};
    });
  }
  Member& operator[](const std::string& id) { return *members_.at(id); }
  // Ends the node's process. If `expire_lease` is set, also waits until its liveness lease is gone.
  void stop(const std::string& id, bool expire_lease = true) {
    (*this)[id].stop();
    if (!expire_lease) return;
    (*this)[id].alive.reset();
    shared.world.run_until([&] { return shared.now().mod_of(catalog::keys::alive(id)).value() == 0; });
  }
  // Stops all nodes, drops and rebuilds the view's tables, and starts the nodes again.
  void rebuild_view() {
    for (auto& [id, member] : members_) stop(id, false);
    for (auto& [id, member] : members_) member->alive.reset();
    shared.close();
    shared.open(++view_version_);
    for (auto& [id, member] : members_) {
      register_start(id);
      member->start();
    }
  }
  // Publishes a watermark that covers every referenced blob except `exceptions`.
  void publish_watermark(const std::string& id, std::vector<oci::Digest> exceptions = {}) {
    auto view = shared.now();
    catalog::ReplicationWatermark watermark;
    watermark.disk = "disk-" + id.substr(1);
    watermark.at[view.layout().value()->record.number] = view.revision();
    watermark.exceptions = std::move(exceptions);
    shared.must([&](const catalog::Planning& p) { return plan_put_watermark(p, id, "boot-" + id, watermark); });
  }
  // Runs until the members have exchanged heartbeats.
  void settle() { shared.world.run_for(cluster::heartbeat_ttl); }
  void tick(int times = 1) { shared.tick(times); }
  std::size_t replica_count(const oci::Digest& wanted) {
    std::size_t count = 0;
    for (auto& [id, member] : members_) count += member->has_file(wanted) ? 1 : 0;
    return count;
  }
  // Returns how many peer requests with this verb all members have received.
  int asked(const std::string& verb) {
    int count = 0;
    for (auto& [id, member] : members_) count += member->asked[verb];
    return count;
  }

  catalog::testing::Fixture shared;
  sim::SimNetwork network;

 private:
  void register_start(const std::string& id) {
    catalog::NodeRecord record;
    record.disk = "disk-" + id.substr(1);
    record.boot = "boot-" + id;
    record.addresses.client = "http://" + id + ".example:5000";
    Member& member = (*this)[id];
    auto lease = sim::run(shared.world, shared.executor, shared.store->lease(std::chrono::seconds(2)));
    member.alive = *std::move(lease);
    shared.must([&](const catalog::Planning& p) { return plan_node_start(p, id, record, member.alive->id()); });
  }

  int view_version_ = 1;
  std::map<std::string, std::unique_ptr<Member>> members_;
};

}  // namespace hansa::registry::testing
