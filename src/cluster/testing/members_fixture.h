// Drivers and holders of several members over one metadata store, in virtual time. For tests only.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "catalog/testing/fixture.h"
#include "cluster/replication/replicator.h"
#include "cluster/membership/member_driver.h"
#include "cluster/membership/members.h"
#include "io/wait.h"

namespace hansa::cluster::testing {

using catalog::testing::digest;

inline Error unused() {
  return make_error(ErrorCode::unsupported, "not in this test");
}

// Knows which digests lie here, and nothing else.
class Shelf final : public blob::BlobStore {
 public:
  io::Task<Result<blob::BlobInfo>> stat(oci::Digest d) override {
    if (broken) co_return make_error(ErrorCode::io, "the disk fails");
    if (seek > io::Duration::zero()) HANSA_CO_CHECK(co_await io::sleep_for(seek));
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
  io::Task<Result<blob::Receipt>> finish(std::shared_ptr<blob::StagedBlob>, oci::Digest) override {
    co_return unused();
  }
  io::Task<Result<blob::Receipt>> put(oci::Digest, std::string) override { co_return unused(); }
  io::Task<Result<blob::Receipt>> renew_receipt(oci::Digest) override { co_return unused(); }

  std::set<oci::Digest> here;
  bool broken = false;
  io::Duration seek{};  // until it is known whether a blob is here
};

class Cluster;

struct Member {
  Member(Cluster& cluster, const std::string& id, const std::string& boot);
  ~Member() { stop(); }
  void stop();

  sim::World& world;
  sim::SimExecutor executor;
  sim::SimClock clock;
  Shelf& shelf;
  std::unique_ptr<MemberDriver> driver;
  std::unique_ptr<Replicator> holder;
  std::unique_ptr<io::TaskScope> scope;
};

class Cluster : public ::testing::Test {
 protected:
  friend struct Member;
  Cluster() {
    fixture.must([](const catalog::Planning& p) -> Result<catalog::Plan> {
      return catalog::Plan{meta::Commit{p.operation, {}, {{"task/layout", catalog::encode_operation_id(p.operation), 0}}, {}},
                           std::nullopt};
    });
    task = {"task/layout", fixture.now().get("task/layout").value()->create};
    start("n1");
  }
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
  // Dies: its sign of life goes with its lease.
  void kill(const std::string& id) {
    members.erase(id);
    EXPECT_TRUE(until([this, &id] { return fixture.now().mod_of(catalog::keys::alive(id)).value() == 0; }));
  }
  // A blob with receipts of these members.
  void push(const std::string& content, const std::vector<std::string>& on, const std::string& repository = "app") {
    std::vector<catalog::Receipt> receipts;
    for (const std::string& id : on) {
      shelves[id].here.insert(digest(content));
      receipts.push_back({id, id == "n1" ? "disk-1" : "disk-" + id, fixture.catalog->newest_tick()});
    }
    const catalog::LinkUpload upload{catalog::testing::name(repository), digest(content), 1, receipts};
    fixture.must([upload](const catalog::Planning& p) { return plan_link(p, upload); });
  }
  // A manifest whose references stand in its body only, which nobody has read.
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
  std::string state(const std::string& id) { return fixture.now().node(id).value()->record.state; }
  bool holds(const std::string& id, const std::string& content) {
    auto view = fixture.now();
    const auto mark = view.holds(id).value();
    return mark && holds_digest(id, view.node(id).value()->record, mark->record, view.layout().value()->record,
                                digest(content), view.since_of(digest(content)).value());
  }
  // The second member comes back with all of these blobs, and a disk that is looked through for ten seconds.
  void restart_slowly(int blobs) {
    for (int i = 0; i < blobs; ++i) push("x" + std::to_string(i), {"n1"});
    shelves["n2"].here = shelves["n1"].here;
    start("n2");
    ASSERT_TRUE(until([this, blobs] { return holds("n2", "x" + std::to_string(blobs - 1)); }));
    kill("n2");
    shelves["n2"].seek = io::Duration(std::chrono::seconds(10)) / blobs;
    start("n2", "boot-2");
    fixture.world.run_for(std::chrono::milliseconds(100));
  }
  void lose(const std::string& id, const std::string& content) {
    shelves[id].here.erase(digest(content));
    members[id]->holder->note_lost(digest(content));
  }
  void drain(const std::string& id) {
    fixture.must([id](const catalog::Planning& p) { return plan_drain(p, id); });
  }

  catalog::testing::Fixture fixture;
  std::map<std::string, Shelf> shelves;
  std::map<std::string, catalog::AliveRecord> loads;  // that they will tell
  bool network = true;
  bool numbers_are_written = true;  // of marks, to the members' disks
  std::uint64_t last_number = 0;
  io::Duration transfer{};  // of a blob between members
  int fetches = 0;          // that were tried
  catalog::TaskHold task;
  std::map<std::string, std::unique_ptr<Member>> members;
};

inline Member::Member(Cluster& cluster, const std::string& id, const std::string& boot)
    : world(cluster.fixture.world), executor(world, id), clock(world, id), shelf(cluster.shelves[id]) {
  driver = std::make_unique<MemberDriver>(
      *cluster.fixture.store, *cluster.fixture.catalog, cluster.fixture.log, id,
      [&load = cluster.loads[id]] {
        load.uploads = 7;
        return load;
      },
      [task = cluster.task]() -> io::Task<Result<std::optional<catalog::TaskHold>>> { co_return task; });
  auto fetch = [&cluster, this](oci::Digest d) -> io::Task<Result<void>> {
    ++cluster.fetches;
    HANSA_CO_CHECK(co_await io::sleep_for(cluster.transfer));
    if (shelf.broken) co_return make_error(ErrorCode::io, "the disk fails");
    for (const auto& [other, there] : cluster.shelves) {
      if (!cluster.network || !there.here.contains(d)) continue;
      shelf.here.insert(d);
      co_return Result<void>{};
    }
    co_return make_error(ErrorCode::unavailable, "nobody answers");
  };
  auto number_mark = [&cluster]() -> io::Task<Result<std::uint64_t>> {
    if (!cluster.numbers_are_written) co_return make_error(ErrorCode::io, "the disk fails");
    co_return ++cluster.last_number;
  };
  holder = std::make_unique<Replicator>(Replicator::Ports{.store = *cluster.fixture.store,
                                                  .catalog = *cluster.fixture.catalog,
                                                  .blobs = shelf,
                                                  .clock = clock,
                                                  .log = cluster.fixture.log,
                                                  .node = id,
                                                  .disk = id == "n1" ? "disk-1" : "disk-" + id,
                                                  .boot = boot,
                                                  .fetch = fetch,
                                                  .number_mark = number_mark});
  scope = std::make_unique<io::TaskScope>(executor);
  const auto record = cluster.record_of(id, boot);
  EXPECT_TRUE(sim::run(world, executor, driver->start(record)));
  driver->run(*scope);
  holder->run(*scope);
}

inline void Member::stop() {
  if (!scope) return;
  sim::run(world, executor, scope->close());
  scope.reset();
  holder.reset();
  driver.reset();
}

}  // namespace hansa::cluster::testing
