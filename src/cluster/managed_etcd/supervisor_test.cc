// Tests how the supervisor starts the local voter. A script that prints a version and keeps running replaces etcd.
#include "cluster/managed_etcd/supervisor.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>

#include "base/io/wait.h"
#include "catalog/testing/fixture.h"
#include "cluster/managed_etcd/backup.h"
#include "sim/ports/testing/harnesses.h"

namespace hansa::managed_etcd::supervisor_test {
namespace {

using namespace std::chrono_literals;

class SupervisorTest : public ::testing::Test {
 protected:
  SupervisorTest() {
    settings_.binary = harness_.directory() + "/etcd-program";
    settings_.data_dir = harness_.directory() + "/etcd";
    settings_.name = "n1";
    settings_.host = "localhost";
    program("while :; do sleep 1; done");
    EXPECT_TRUE(harness_.disk().make_directories(settings_.data_dir + "/member/member/wal"));
    EXPECT_TRUE(
        write_marker(harness_.disk(), settings_.data_dir, {.member = "7", .disk = "before", .cluster = "ours"}));
  }
  void TearDown() override { EXPECT_TRUE(process().stop(5s)); }

  void program(const std::string& body) {
    std::ofstream(settings_.binary) << "#!/bin/sh\n[ \"$1\" = --version ] && echo 'etcd Version: 3.4.23' && exit\n"
                                    << body << "\n";
    ::chmod(settings_.binary.c_str(), 0700);
  }
  EtcdProcess process() { return {harness_.disk(), harness_.clock(), settings_}; }
  EtcdMarker marker() { return read_marker(harness_.disk(), settings_.data_dir).value().value(); }
  ManagedEtcd supervisor(const std::string& disk, std::vector<std::string> endpoints) {
    SupervisorOptions options;
    options.etcd = settings_;
    options.node = settings_.name;
    options.disk = disk;
    options.cluster = "ours";
    options.endpoints = std::move(endpoints);
    options.snapshot_directory = harness_.directory() + "/snapshots";
    if (check_space_) options.snapshot_interval = 1ms;
    options.check_space = check_space_;
    const auto unreachable = [](const auto&) { return make_error(ErrorCode::unavailable, "no voter responds"); };
    const auto counted = [this](const auto&) {
      ++channels_;
      return make_error(ErrorCode::unavailable, "no voter responds");
    };
    return {{.disk = harness_.disk(),
             .clock = harness_.clock(),
             .log = log_,
             .maintenance = unreachable,
             .channels = counted},
            std::move(options)};
  }
  std::string own() const { return client_url(settings_); }

  sim::RealHarness harness_;
  NullLogger log_;
  EtcdSettings settings_;
  const std::string other_ = "https://another.example:5379";
  std::function<Result<void>(std::uint64_t)> check_space_;  // If null, snapshots are disabled.
  std::atomic<int> channels_ = 0;                           // Counts opened channels; only snapshots open them here.
};

// If it were stopped, it would wait forever for a registration that no voter can grant.
TEST_F(SupervisorTest, OnlyVoterKeepsItsDataWhenDiskNonceChanges) {
  ASSERT_TRUE(supervisor("now", {own()}).open());
  EXPECT_TRUE(process().running());
  EXPECT_EQ(marker(), (EtcdMarker{.member = "7", .disk = "now", .cluster = "ours"}));
}

TEST_F(SupervisorTest, DataOfAnotherDiskStopsEtcdIfOtherVotersExist) {
  ASSERT_TRUE(process().start(EtcdStart::restart, {}));
  for (int times = 0; times < 2; ++times) {
    ASSERT_TRUE(supervisor("now", {own(), other_}).open());
    EXPECT_FALSE(process().running());
    EXPECT_EQ(marker().disk, "before");
  }
}

TEST_F(SupervisorTest, RetiredDataStaysInPlaceAndNeverVotes) {
  ASSERT_TRUE(process().start(EtcdStart::restart, {}));
  ASSERT_TRUE(process().retire());
  EXPECT_FALSE(process().running());
  EXPECT_EQ(process().start(EtcdStart::restart, {}).error().code, ErrorCode::wrong_state);
  ASSERT_TRUE(supervisor("before", {own(), other_}).open());
  EXPECT_FALSE(process().running());
  EXPECT_TRUE(process().has_data().value());
}

// No quorum has accepted a replacement yet, so a recovery may need the data.
TEST_F(SupervisorTest, DataThatLacksAcknowledgedEntriesIsKept) {
  program("echo 'panic: tocommit(9) is out of range [lastIndex(5)].'; exit 2");
  ASSERT_TRUE(supervisor("before", {own(), other_}).open());
  EXPECT_TRUE(process().has_data().value());
  EXPECT_TRUE(process().is_retired());
}

TEST_F(SupervisorTest, SnapshotsArePrunedByRevisionWhateverTheClockSaid) {
  const std::string directory = harness_.directory() + "/snapshots";
  ASSERT_TRUE(harness_.disk().make_directories(directory));
  const auto file = [&](int time) { return directory + "/metadata-" + std::to_string(time) + ".snapshot"; };
  for (meta::Revision revision = 0; const int time : {900, 901, 500, 100}) {
    std::ofstream(file(time)) << "data";
    std::ofstream(file(time) + ".json") << encode(
        BackupInfo{.cluster = "ours", .revision = ++revision, .head = {}, .size = 4, .version = "3.4.23"});
  }
  ASSERT_TRUE(prune_snapshots(harness_.disk(), directory, file(100), 2));
  EXPECT_EQ(harness_.disk().list(directory).value().size(), 4U);
  EXPECT_TRUE(harness_.disk().info(file(500)));
  EXPECT_TRUE(harness_.disk().info(file(100)));
}

// With damaged data, a missing binary or a port in use, the other voters still form a quorum.
TEST_F(SupervisorTest, FailedEtcdStartIsFatalOnlyForTheOnlyVoter) {
  program("exit 1");
  EXPECT_TRUE(supervisor("before", {own(), other_}).open());
  EXPECT_TRUE(supervisor("before", {other_}).open());
  const auto alone = supervisor("before", {own()}).open();
  ASSERT_FALSE(alone);
  EXPECT_EQ(alone.error().code, ErrorCode::unavailable);
}

TEST_F(SupervisorTest, UnsupportedVersionIsRefusedBeforeEtcdIsStopped) {
  ASSERT_TRUE(process().start(EtcdStart::restart, {}));
  const auto pid = process().running();
  ASSERT_TRUE(process().record_cluster_version("3.5.16"));
  settings_.quota *= 2;  // This change needs a restart of etcd.
  const auto opened = supervisor("before", {own(), other_}).open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::unsupported);
  EXPECT_EQ(process().running(), pid);
}

// A catalog that provides no snapshots because its view is being reloaded.
struct LoadingCatalog {
  LoadingCatalog() {
    const auto read = [this]() -> Result<std::unique_ptr<meta::sqlite::ReadTransaction>> {
      if (loading) return make_error(ErrorCode::unavailable, "the view is being loaded");
      return fixture.store->read();
    };
    unavailable_catalog =
        catalog::Catalog::open(*fixture.store, read, fixture.view, fixture.clock, fixture.random, fixture.log).value();
    loading = true;
  }
  catalog::testing::Fixture fixture;
  bool loading = false;
  std::unique_ptr<catalog::Catalog> unavailable_catalog;
};

io::Task<void> run(ManagedEtcd* supervisor, io::TaskScope* scope, LoadingCatalog* metadata) {
  supervisor->run(*scope, *metadata->fixture.store, *metadata->unavailable_catalog, [](const auto&) {});
  co_return;
}

io::Task<void> await(std::function<bool()> condition) {
  for (int tries = 0; !condition() && tries < 200; ++tries) {
    const auto slept = co_await io::sleep_for(50ms);
    if (!slept) co_return;
  }
}

TEST_F(SupervisorTest, FailedEtcdStartIsRetriedDuringNodeStartup) {
  program("exit 1");
  ManagedEtcd managed = supervisor("before", {own(), other_});
  ASSERT_TRUE(managed.open());
  program("while :; do sleep 1; done");
  io::TaskScope scope(harness_.executor());
  const auto begin = [](ManagedEtcd* one, io::TaskScope* in) -> io::Task<void> {
    one->supervise_during_startup(*in);
    co_return;
  };
  harness_.run(begin(&managed, &scope));
  harness_.run(await([this] { return process().running().has_value(); }));
  EXPECT_TRUE(process().running());
  harness_.run(scope.close());
}

// The catalog may be loading its view, which needs a quorum, which needs this etcd.
TEST_F(SupervisorTest, ExitedEtcdIsRestartedWhileCatalogIsUnavailable) {
  LoadingCatalog metadata;
  ManagedEtcd managed = supervisor("before", {own(), other_});
  io::TaskScope scope(harness_.executor());
  harness_.run(run(&managed, &scope, &metadata));
  harness_.run(await([this] { return process().running().has_value(); }));
  EXPECT_TRUE(process().running());
  harness_.run(scope.close());
  managed.detach();
}

// A snapshot that fills the disk would crash the local etcd.
TEST_F(SupervisorTest, SnapshotIsSkippedWithoutFreeSpace) {
  LoadingCatalog metadata;
  std::atomic<int> checks = 0;
  std::atomic<bool> full = true;
  check_space_ = [&](std::uint64_t) -> Result<void> {
    ++checks;
    return full ? Result<void>(make_error(ErrorCode::out_of_space, "full")) : Result<void>{};
  };
  ManagedEtcd managed = supervisor("before", {own(), other_});
  io::TaskScope scope(harness_.executor());
  harness_.run(run(&managed, &scope, &metadata));
  harness_.run(await([&] { return checks > 2; }));
  EXPECT_GT(checks, 2);
  EXPECT_EQ(channels_, 0);
  full = false;
  harness_.run(await([&] { return channels_ > 0; }));
  EXPECT_GT(channels_, 0);
  harness_.run(scope.close());
  managed.detach();
}

}  // namespace
}  // namespace hansa::managed_etcd::supervisor_test
