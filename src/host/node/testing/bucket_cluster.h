// BucketCluster runs registries on SharedBucket planes in one simulated world. They share the buckets and, as in
// TestCluster, one metadata store and view. Each has its own cache.
//
//   BucketCluster fixture(2);  // Nodes n1 and n2. Repositories under "other/" are in a second store.
//   fixture["n1"].push_blob("team/app", "text");
//   fixture["n2"].pull_blob("team/app", "text");
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "bucket/records.h"
#include "host/node/testing/test_cluster.h"
#include "registry/plane/shared_bucket.h"
#include "store/object_store/testing/memory_store.h"

namespace hansa::registry::testing {

inline constexpr std::uint64_t test_part_size = 256 * KiB;

struct TestBuckets {
  object_store::MemoryStore main;
  object_store::MemoryStore other;
};

// One node of a BucketCluster.
class BucketMember {
 public:
  BucketMember(catalog::testing::Fixture& shared, sim::SimNetwork& network, TestBuckets& buckets, const std::string& id)
      : executor(shared.world, id),
        clock(shared.world, id),
        disk(shared.world, id),
        random(shared.world.random(id + "/random")),
        store(shared),
        id_(id),
        shared_(shared),
        network_(network),
        buckets_(buckets) {}
  ~BucketMember() { stop(); }

  void start() {
    catalog = catalog::Catalog::open(
                  store, [this] { return shared_.store->read(); }, shared_.view, clock, random, log)
                  .value();
    bucket::StoragePorts ports{.disk = disk,
                               .clock = clock,
                               .random = random,
                               .log = log,
                               .stores = {{"default", &buckets_.main}, {"/other", &buckets_.other}},
                               .current_tick = [this] { return catalog->newest_tick(); },
                               .on_damage = bucket::damage_handler(*catalog)};
    bucket::StorageOptions options{.cluster_id = "test", .directory = "/cache"};
    options.upload.part_size = test_part_size;
    options.cache = cache;
    scope = std::make_unique<io::TaskScope>(executor);
    storage = std::make_unique<bucket::Storage>(std::move(ports), std::move(options));
    sim::run(shared_.world, executor, storage->start(*scope));
    plane = std::make_unique<SharedBucket>(*catalog, *storage, clock, random, log, stores);
    members = cluster::Members::open(store, *catalog, io::NodeId(id_)).value();
    peer = std::make_unique<sim::SimPeer>(network_, io::NodeId(id_), executor);
    heartbeats = std::make_unique<cluster::HeartbeatMonitor>(*peer, *members, catalog->peer_records(), clock, log);
    registry =
        make_registry(*catalog, *plane, random, log, {.secret = "secret", .max_staleness = std::chrono::hours(1)},
                      ClusterDependencies{.peers = *peer, .members = *members, .heartbeats = *heartbeats});
    dispatch = {};
    heartbeats->serve(dispatch, "boot");
    registry->serve(dispatch);
    executor.post([this] { heartbeats->run(*scope); });
    peer->serve([this](io::NodeId from, io::PeerRequest request) {
      return dispatch.handle(std::move(from), std::move(request));
    });
    shared_.world.run_for(std::chrono::milliseconds(1));
  }
  void stop() {
    if (!peer) return;
    sim::run(shared_.world, executor, scope->close());
    sim::run(shared_.world, executor, peer->close());
    registry.reset();
    heartbeats.reset();
    peer.reset();
    members.reset();
    plane.reset();
    storage.reset();
    catalog.reset();
  }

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
  std::string begin(std::string_view repository, oci::Algorithm algorithm = oci::Algorithm::sha256) {
    return run(registry->begin_upload(alice(), name(repository), algorithm)).value().session;
  }
  Result<UploadStatus> append(std::string_view repository, const std::string& session, std::string_view bytes) {
    io::MemorySource source(as_bytes(bytes));
    return run(registry->append_upload(alice(), name(repository), session, std::nullopt, source));
  }
  Result<void> finish(std::string_view repository, const std::string& session, std::string_view bytes,
                      const oci::Digest& whole) {
    io::MemorySource source(as_bytes(bytes));
    return run(registry->finish_upload(alice(), name(repository), session, std::nullopt, source, whole));
  }
  Result<ManifestPushed> push_manifest(std::string_view repository, std::string_view reference, std::string body) {
    return run(registry->put_manifest(alice(), name(repository), node::testing::Fixture::manifest(reference, body)));
  }
  Result<BlobHead> head(std::string_view repository, const std::string& content, std::string user = "alice") {
    return run(registry->head_blob(as(std::move(user)), name(repository), digest(content)));
  }
  Result<bool> mount(std::string_view to, const std::string& content, std::string_view from) {
    return run(registry->mount_blob(alice(), name(to), digest(content), name(from)));
  }
  Result<BlobContent> get_blob(std::string_view repository, const oci::Digest& wanted, BlobPull pull = {}) {
    return run(registry->get_blob(alice(), name(repository), wanted, std::move(pull)));
  }
  // Returns the blob's content, or the name of the error code.
  std::string pull_blob(std::string_view repository, const oci::Digest& wanted) {
    auto got = get_blob(repository, wanted);
    return got ? run(Member::read_all(got->reader)) : std::string(to_string(got.error().code));
  }

  sim::SimExecutor executor;
  sim::SimClock clock;
  sim::SimDisk disk;
  sim::SimRandom random;
  NullLogger log;
  StoreConnection store;
  std::shared_ptr<node::testing::Rights> rights = std::make_shared<node::testing::Rights>();
  std::map<std::string, BucketStoreOptions> stores = {{"default", {}}, {"/other", {}}};  // Used by the next start().
  bucket::CacheOptions cache;                                                            // Used by the next start().
  std::unique_ptr<meta::Lease> alive;
  std::unique_ptr<catalog::Catalog> catalog;
  std::unique_ptr<io::TaskScope> scope;
  std::unique_ptr<bucket::Storage> storage;
  std::unique_ptr<SharedBucket> plane;
  std::unique_ptr<cluster::Members> members;
  std::unique_ptr<sim::SimPeer> peer;
  std::unique_ptr<cluster::HeartbeatMonitor> heartbeats;
  std::unique_ptr<RegistryService> registry;
  cluster::PeerDispatch dispatch;

 private:
  const std::string id_;
  catalog::testing::Fixture& shared_;
  sim::SimNetwork& network_;
  TestBuckets& buckets_;
};

class BucketCluster {
 public:
  explicit BucketCluster(std::size_t count) : network(shared.world) {
    for (std::size_t i = 1; i <= count; ++i) add("n" + std::to_string(i));
  }

  // Registers and starts a node.
  void add(const std::string& id) {
    BucketMember& member = *(members_[id] = std::make_unique<BucketMember>(shared, network, buckets, id));
    catalog::NodeRecord record;
    record.disk = "disk-" + id.substr(1);
    record.boot = "boot-" + id;
    member.alive = sim::run(shared.world, shared.executor, shared.store->lease(std::chrono::seconds(2))).value();
    shared.must([&](const catalog::Planning& p) { return plan_node_start(p, id, record, member.alive->id()); });
    member.start();
  }
  BucketMember& operator[](const std::string& id) { return *members_.at(id); }
  void expire_lease(const std::string& id) {
    (*this)[id].alive.reset();
    shared.world.run_until([&] { return shared.now().mod_of(catalog::keys::alive(id)).value() == 0; });
  }
  // Runs until the members have exchanged heartbeats, or have noticed that they cannot.
  void settle() { shared.world.run_for(2 * cluster::heartbeat_ttl); }

  catalog::testing::Fixture shared;
  sim::SimNetwork network;
  TestBuckets buckets;

 private:
  std::map<std::string, std::unique_ptr<BucketMember>> members_;
};

}  // namespace hansa::registry::testing
