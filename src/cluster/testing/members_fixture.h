// A test fixture that runs the MemberDriver and Replicator of several members on one metadata store, in virtual time.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "base/io/wait.h"
#include "catalog/testing/fixture.h"
#include "cluster/membership/member_driver.h"
#include "cluster/membership/members.h"
#include "cluster/replication/replicator.h"

namespace hansa::cluster::testing {

using catalog::testing::digest;

inline Error unused() {
  return make_error(ErrorCode::unsupported, "not in this test");
}

// A blob store that only records which digests are present. It supports only stat().
class FakeBlobStore final : public blob::BlobStore {
 public:
  io::Task<Result<blob::BlobInfo>> stat(oci::Digest d) override {
    if (broken) co_return make_error(ErrorCode::io, "injected disk error");
    if (stat_latency > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(stat_latency));
    if (here.contains(d)) co_return blob::BlobInfo{1};
    co_return make_error(ErrorCode::not_found, Subject::blob, d.text() + " is not here");
  }
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest) override { co_return unused(); }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string, oci::Algorithm) override {
    co_return unused();
  }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> reopen_staged(std::string, oci::Algorithm) override {
    co_return unused();
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string) override { co_return unused(); }
  io::Task<Result<void>> discard_staged(std::string) override { co_return unused(); }
  io::Task<Result<std::vector<std::string>>> list_staged() override { co_return unused(); }
  io::Task<Result<blob::DurabilityReceipt>> finish(std::shared_ptr<blob::StagedBlob>, oci::Digest) override {
    co_return unused();
  }
  io::Task<Result<blob::DurabilityReceipt>> put(oci::Digest, std::string) override { co_return unused(); }
  io::Task<Result<blob::DurabilityReceipt>> renew_receipt(oci::Digest) override { co_return unused(); }

  std::set<oci::Digest> here;
  bool broken = false;
  io::Duration stat_latency{};  // The latency of stat().
};

class Cluster;

struct Member {
  Member(Cluster& cluster, const std::string& id, const std::string& boot);
  ~Member() { stop(); }
  void stop();

  sim::World& world;
  sim::SimExecutor executor;
  sim::SimClock clock;
  FakeBlobStore& disk;
  std::unique_ptr<MemberDriver> driver;
  std::unique_ptr<Replicator> replicator;
  std::unique_ptr<io::TaskScope> scope;
};

class Cluster : public ::testing::Test {
 protected:
  friend struct Member;
  Cluster() { start("n1"); }
  static catalog::NodeRecord record_of(const std::string& id, const std::string& boot) {
    catalog::NodeRecord record;
    record.disk = id == "n1" ? "disk-1" : "disk-" + id;
    record.boot = boot;
    return record;
  }

  Member& start(const std::string& id, const std::string& boot = "boot-1") {
    members[id] = std::make_unique<Member>(*this, id, boot);
    return *members[id];
  }
  // Stops the member abruptly and waits until its liveness lease has expired.
  void kill(const std::string& id) {
    members.erase(id);
    EXPECT_TRUE(until([this, &id] { return fixture.now().mod_of(catalog::keys::alive(id)).value() == 0; }));
  }
  // Pushes a blob that is stored on the members `on`.
  void push(const std::string& content, const std::vector<std::string>& on, const std::string& repository = "app") {
    std::vector<catalog::ReplicaReceipt> receipts;
    for (const std::string& id : on) {
      disks[id].here.insert(digest(content));
      receipts.push_back({id, id == "n1" ? "disk-1" : "disk-" + id, fixture.catalog->newest_tick()});
    }
    const catalog::LinkUpload upload{catalog::testing::name(repository), digest(content), 1, receipts};
    fixture.must([upload](const catalog::Planning& p) { return plan_link(p, upload); });
  }
  // Adds a manifest whose references are only in its body, which no member has loaded.
  std::shared_ptr<const oci::Manifest> put_large(const std::string& id) {
    std::vector<std::string> layers;
    for (int i = 0; i < 500; ++i) layers.push_back("layer" + std::to_string(i));
    auto image = catalog::testing::image(layers);
    fixture.must([&](const catalog::Planning& p) -> Result<catalog::Plan> {
      auto record = catalog::make_manifest_record(*image);
      record.operation = p.operation;
      const std::string key = catalog::keys::manifest(catalog::testing::name("app"), digest(id));
      return catalog::Plan{meta::Commit{p.operation, {}, {{key, catalog::encode(record), 0}}, {}}, std::nullopt};
    });
    EXPECT_EQ(fixture.now().unloaded(10)->size(), 1U);
    return image;
  }
  bool until(const std::function<bool()>& done, io::Duration limit = std::chrono::minutes(3)) {
    return fixture.world.run_until(done, limit);
  }
  std::size_t layout_size() { return fixture.now().layout().value()->record.members.size(); }
  std::string state(const std::string& id) { return fixture.now().node(id).value()->record.state_name(); }
  // Returns true if the member's watermark covers the blob.
  bool covers(const std::string& id, const std::string& content) {
    auto view = fixture.now();
    const auto stored = view.watermark(id).value();
    return stored && watermark_covers(id, view.node(id).value()->record, stored->record, view.layout().value()->record,
                                      digest(content), view.referenced_since(digest(content)).value());
  }
  // Restarts n2 with `blobs` blobs on a disk whose scan takes ten seconds.
  void restart_slowly(int blobs) {
    for (int i = 0; i < blobs; ++i) push("x" + std::to_string(i), {"n1"});
    disks["n2"].here = disks["n1"].here;
    start("n2");
    ASSERT_TRUE(until([this, blobs] { return covers("n2", "x" + std::to_string(blobs - 1)); }));
    kill("n2");
    disks["n2"].stat_latency = io::Duration(std::chrono::seconds(10)) / blobs;
    start("n2", "boot-2");
    fixture.world.run_for(std::chrono::milliseconds(100));
  }
  void lose(const std::string& id, const std::string& content) {
    disks[id].here.erase(digest(content));
    members[id]->replicator->note_lost(digest(content));
  }
  void drain(const std::string& id) {
    fixture.must([id](const catalog::Planning& p) { return plan_drain(p, id); });
  }

  catalog::testing::Fixture fixture;
  std::map<std::string, FakeBlobStore> disks;
  std::map<std::string, catalog::AliveRecord> loads;  // The load figures that each member will publish.
  bool network = true;
  bool can_write_numbers = true;  // If false, members fail to store watermark numbers.
  std::uint64_t last_number = 0;
  std::size_t max_pending = max_pending_blobs;
  io::Duration transfer{};  // The duration of each fetch.
  int fetches = 0;          // The number of attempted fetches.
  std::map<std::string, std::unique_ptr<Member>> members;
};

inline Member::Member(Cluster& cluster, const std::string& id, const std::string& boot)
    : world(cluster.fixture.world), executor(world, id), clock(world, id), disk(cluster.disks[id]) {
  driver = std::make_unique<MemberDriver>(*cluster.fixture.store, *cluster.fixture.catalog, cluster.fixture.log, id,
                                          [&load = cluster.loads[id]] {
                                            load.uploads = 7;
                                            return load;
                                          });
  auto fetch = [&cluster, this](oci::Digest d) -> io::Task<Result<void>> {
    ++cluster.fetches;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(cluster.transfer));
    if (disk.broken) co_return make_error(ErrorCode::io, "injected disk error");
    for (const auto& [other, there] : cluster.disks) {
      if (!cluster.network || !there.here.contains(d)) continue;
      disk.here.insert(d);
      co_return {};
    }
    co_return make_error(ErrorCode::unavailable, "no peer responds");
  };
  auto next_watermark_number = [&cluster]() -> io::Task<Result<std::uint64_t>> {
    if (!cluster.can_write_numbers) co_return make_error(ErrorCode::io, "injected disk error");
    co_return ++cluster.last_number;
  };
  replicator = std::make_unique<Replicator>(Replicator::Ports{.store = *cluster.fixture.store,
                                                              .catalog = *cluster.fixture.catalog,
                                                              .blobs = disk,
                                                              .clock = clock,
                                                              .log = cluster.fixture.log,
                                                              .node = id,
                                                              .disk = id == "n1" ? "disk-1" : "disk-" + id,
                                                              .boot = boot,
                                                              .fetch = fetch,
                                                              .next_watermark_number = next_watermark_number,
                                                              .max_pending = cluster.max_pending});
  scope = std::make_unique<io::TaskScope>(executor);
  const auto record = cluster.record_of(id, boot);
  EXPECT_TRUE(sim::run(world, executor, driver->start(record)));
  driver->run(*scope);
  replicator->run(*scope);
}

inline void Member::stop() {
  if (!scope) return;
  sim::run(world, executor, scope->close());
  scope.reset();
  replicator.reset();
  driver.reset();
}

}  // namespace hansa::cluster::testing
