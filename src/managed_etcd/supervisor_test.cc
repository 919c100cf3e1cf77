// How the keeper opens this machine's voter, with a program in etcd's place that says its version and then stays.
#include "managed_etcd/supervisor.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>

#include "catalog/testing/fixture.h"
#include "io/wait.h"
#include "sim/ports/testing/harnesses.h"

namespace hansa::managed_etcd {
namespace {

using namespace std::chrono_literals;

class KeeperTest : public ::testing::Test {
 protected:
  KeeperTest() {
    settings_.binary = harness_.directory() + "/etcd-program";
    settings_.data_dir = harness_.directory() + "/etcd";
    settings_.name = "n1";
    settings_.host = "localhost";
    program("while :; do sleep 1; done");
    EXPECT_TRUE(harness_.disk().make_directories(settings_.data_dir + "/member/member/wal"));
    EXPECT_TRUE(write_marker(harness_.disk(), settings_.data_dir, {.member = "7", .disk = "before", .cluster = "ours"}));
  }
  void TearDown() override { EXPECT_TRUE(process().stop(5s)); }

  void program(const std::string& body) {
    std::ofstream(settings_.binary) << "#!/bin/sh\n[ \"$1\" = --version ] && echo 'etcd Version: 3.4.23' && exit\n"
                                    << body << "\n";
    ::chmod(settings_.binary.c_str(), 0700);
  }
  EtcdProcess process() { return {harness_.disk(), harness_.clock(), settings_}; }
  EtcdMarker marker() { return read_marker(harness_.disk(), settings_.data_dir).value().value(); }
  ManagedEtcd keeper(const std::string& disk, std::vector<std::string> endpoints) {
    KeeperOptions options;
    options.etcd = settings_;
    options.node = settings_.name;
    options.disk = disk;
    options.cluster = "ours";
    options.endpoints = std::move(endpoints);
    options.snapshot_directory = harness_.directory() + "/snapshots";
    if (room_) options.snapshot_interval = 1ms;
    options.room = room_;
    const auto nobody = [](const auto&) { return make_error(ErrorCode::unavailable, "nobody answers"); };
    const auto counted = [this](const auto&) {
      ++channels_;
      return make_error(ErrorCode::unavailable, "nobody answers");
    };
    return {{.disk = harness_.disk(), .clock = harness_.clock(), .log = log_, .maintenance = nobody, .channels = counted},
            std::move(options)};
  }
  std::string own() const { return client_url(settings_); }

  sim::RealHarness harness_;
  NullLogger log_;
  EtcdSettings settings_;
  const std::string other_ = "https://another.example:5379";
  std::function<Result<void>(std::uint64_t)> room_;  // null: no snapshots
  std::atomic<int> channels_ = 0;                    // opened: only snapshots do here
};

// Stopped, it would wait for ever for a seat that nobody can grant.
TEST_F(KeeperTest, TheOnlyVoterStaysOneWhenItsDiskHasAnotherName) {
  ASSERT_TRUE(keeper("now", {own()}).open());
  EXPECT_TRUE(process().running());
  EXPECT_EQ(marker(), (EtcdMarker{.member = "7", .disk = "now", .cluster = "ours"}));
}

TEST_F(KeeperTest, WhereOthersVoteOneWithTheDataOfAnotherDiskIsStoppedAndNotStarted) {
  ASSERT_TRUE(process().start(EtcdStart::again, {}));
  for (int times = 0; times < 2; ++times) {
    ASSERT_TRUE(keeper("now", {own(), other_}).open());
    EXPECT_FALSE(process().running());
    EXPECT_EQ(marker().disk, "before");
  }
}

// Damaged data, a missing program, a port that is taken: the others are a quorum without it.
TEST_F(KeeperTest, AnEtcdThatDoesNotStartEndsTheStartOnlyWhereItIsAlone) {
  program("exit 1");
  EXPECT_TRUE(keeper("before", {own(), other_}).open());
  EXPECT_TRUE(keeper("before", {other_}).open());
  const auto alone = keeper("before", {own()}).open();
  ASSERT_FALSE(alone);
  EXPECT_EQ(alone.error().code, ErrorCode::unavailable);
}

// A catalog whose view is being loaded anew: it gives no snapshots.
struct LoadingCatalog {
  LoadingCatalog() {
    const auto read = [this]() -> Result<std::unique_ptr<meta::sqlite::ReadTransaction>> {
      if (loading) return make_error(ErrorCode::unavailable, "the view is being loaded");
      return fixture.store->read();
    };
    mute = catalog::Catalog::open(*fixture.store, read, fixture.view, fixture.clock, fixture.random, fixture.log).value();
    loading = true;
  }
  catalog::testing::Fixture fixture;
  bool loading = false;
  std::unique_ptr<catalog::Catalog> mute;
};

io::Task<void> run(ManagedEtcd* keeper, io::TaskScope* scope, LoadingCatalog* metadata) {
  keeper->run(*scope, *metadata->fixture.store, *metadata->mute, [](const auto&) {});
  co_return;
}

io::Task<void> await(std::function<bool()> holds) {
  for (int tries = 0; !holds() && tries < 200; ++tries) {
    const auto slept = co_await io::sleep_for(50ms);
    if (!slept) co_return;
  }
}

TEST_F(KeeperTest, AnEtcdThatDidNotStartIsTriedAgainWhileTheNodeWaitsForItsQuorum) {
  program("exit 1");
  ManagedEtcd minded = keeper("before", {own(), other_});
  ASSERT_TRUE(minded.open());
  program("while :; do sleep 1; done");
  io::TaskScope scope(harness_.executor());
  const auto begin = [](ManagedEtcd* one, io::TaskScope* in) -> io::Task<void> {
    one->mind_start(*in);
    co_return;
  };
  harness_.run(begin(&minded, &scope));
  harness_.run(await([this] { return process().running().has_value(); }));
  EXPECT_TRUE(process().running());
  harness_.run(scope.close());
}

// It may be loading its view, which waits for the quorum, which waits for this very etcd.
TEST_F(KeeperTest, AnEtcdThatEndedIsStartedAgainWhileTheCatalogGivesNothing) {
  LoadingCatalog metadata;
  ManagedEtcd minded = keeper("before", {own(), other_});
  io::TaskScope scope(harness_.executor());
  harness_.run(run(&minded, &scope, &metadata));
  harness_.run(await([this] { return process().running().has_value(); }));
  EXPECT_TRUE(process().running());
  harness_.run(scope.close());
  minded.forget();
}

// What fills the disk ends the etcd that it is a copy of.
TEST_F(KeeperTest, NoSnapshotIsBegunWhereItHasNoRoom) {
  LoadingCatalog metadata;
  std::atomic<int> asked = 0;
  std::atomic<bool> full = true;
  room_ = [&](std::uint64_t) -> Result<void> {
    ++asked;
    return full ? Result<void>(make_error(ErrorCode::out_of_space, "full")) : Result<void>{};
  };
  ManagedEtcd minded = keeper("before", {own(), other_});
  io::TaskScope scope(harness_.executor());
  harness_.run(run(&minded, &scope, &metadata));
  harness_.run(await([&] { return asked > 2; }));
  EXPECT_GT(asked, 2);
  EXPECT_EQ(channels_, 0);
  full = false;
  harness_.run(await([&] { return channels_ > 0; }));
  EXPECT_GT(channels_, 0);
  harness_.run(scope.close());
  minded.forget();
}

}  // namespace
}  // namespace hansa::managed_etcd
