// Tests backup, restore and recovery against real etcd servers: Debian's 3.4 and a current release. A test is skipped
// if its etcd is not installed.
#include "cluster/managed_etcd/backup.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "base/io/wait.h"
#include "cluster/managed_etcd/learner_check.h"
#include "cluster/managed_etcd/recover.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"
#include "sim/ports/testing/harnesses.h"
#include "store/meta/etcd/grpc_channel.h"
#include "store/meta/etcd/testing/etcd_server.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::managed_etcd::backup_test {
namespace {

using namespace std::chrono_literals;
using meta::etcd::ChannelSettings;

struct EtcdRelease {
  const char* name;
  std::string (*binary)();
};
void PrintTo(const EtcdRelease& kind, std::ostream* out) {
  *out << kind.name;
}

template <class T>
std::string code(const Result<T>& result) {
  return result ? "ok" : describe(result.error());
}

class BackupTest : public testing::TestWithParam<EtcdRelease> {
 protected:
  void SetUp() override {
    binary = GetParam().binary();
    if (binary.empty()) GTEST_SKIP() << "there is no etcd " << GetParam().name << " here";
  }
  void TearDown() override {
    for (const auto& settings : used) {
      const auto stopped = EtcdProcess(harness.disk(), harness.clock(), settings).stop(5s);
      EXPECT_TRUE(stopped) << describe(stopped.error());
    }
  }
  struct Machine {
    ClusterPlace place;
    EtcdSettings settings;
  };
  Machine machine(const std::string& name) {
    Machine out{.place = {.root = harness.directory() + "/" + name,
                          .node = name,
                          .disk = "disk-" + name,
                          .hosts = {"localhost"}},
                .settings = {}};
    EXPECT_TRUE(harness.disk().make_directories(out.place.root));
    const auto paths = pki::cluster_paths(out.place.root);
    out.settings.binary = binary;
    out.settings.data_dir = out.place.root + "/etcd";
    out.settings.name = name;
    out.settings.host = "127.0.0.1";
    out.settings.client_port = static_cast<std::uint16_t>(meta::etcd::testing::reserve_port());
    out.settings.peer_port = static_cast<std::uint16_t>(meta::etcd::testing::reserve_port());
    out.settings.ca = paths.ca;
    out.settings.certificate = paths.certificate;
    out.settings.key = paths.key;
    used.push_back(out.settings);
    return out;
  }
  // Starts a single-member cluster.
  void bootstrap(const Machine& at, const std::string& nonce) {
    ASSERT_TRUE(write_new_cluster(harness.disk(), harness.clock(), harness.random(), at.place, at.settings, nonce));
    EtcdProcess process(harness.disk(), harness.clock(), at.settings);
    const auto started = process.start(EtcdStart::bootstrap, at.settings.name + "=" + peer_url(at.settings));
    ASSERT_TRUE(started) << describe(started.error());
    ASSERT_TRUE(write_marker(harness.disk(), at.settings.data_dir, {"", at.place.disk, nonce}));
  }
  static ChannelSettings channel(const Machine& at) {
    return {.endpoint = client_url(at.settings),
            .tls = meta::etcd::ClientTls{at.settings.ca, at.settings.certificate, at.settings.key},
            .user = {},
            .password = {}};
  }
  template <class T>
  Result<T> run(io::Task<Result<T>> task) {
    Result<T> out = make_error(ErrorCode::internal, "the task did not run");
    const auto body = [](io::Task<Result<T>> inner, Result<T>& to) -> io::Task<void> {
      to = co_await std::move(inner);
    };
    harness.run(body(std::move(task), out));
    return out;
  }
  // Waits for etcd, writes `value` unless it is empty, and returns the stored value.
  Result<std::string> record(ChannelSettings at, std::string value = {}) {
    const auto body = [](std::shared_ptr<meta::etcd::Channel> connection,
                         std::string put) -> io::Task<Result<std::string>> {
      for (int tries = 0; !co_await connection->status(1s); ++tries) {
        if (tries == 100) break;
        HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(50ms));
      }
      meta::etcd::TxnRequest txn;
      txn.success.push_back({.key = "hansa/head", .value = put});
      if (!put.empty()) HANSA_CO_RETURN_IF_ERROR(co_await connection->txn(txn, 3s));
      meta::etcd::RangeRequest request;
      request.key = "hansa/head";
      HANSA_CO_TRY(const auto got, co_await connection->range(request, 3s));
      co_return got.values.empty() ? std::string() : got.values.front().value;
    };
    HANSA_TRY(auto connection, runtime.channels()(at));
    return run(body(std::move(connection), std::move(value)));
  }
  Result<BackupInfo> take_backup(const Machine& at, const std::string& nonce, const std::string& file) {
    return run(backup(harness.disk(), harness.clock(),
                      {.channel = runtime.channels()(channel(at)).value(),
                       .maintenance = runtime.maintenance()(channel(at)).value(),
                       .cluster = nonce},
                      file));
  }
  Result<void> recover_from(const Machine& at, RecoverySource source = {}, Result<void> on_install = {}) {
    if (source.snapshot.empty()) {
      HANSA_RETURN_IF_ERROR(check_voter_source(harness.disk(), harness.clock(), at.place, at.settings));
    } else {
      HANSA_RETURN_IF_ERROR(
          check_snapshot_source(harness.disk(), harness.clock(), at.place.root, at.settings, source.snapshot));
    }
    RecoverPorts ports{.disk = harness.disk(),
                       .clock = harness.clock(),
                       .random = harness.random(),
                       .channels = runtime.channels(),
                       .maintenance = runtime.maintenance(),
                       .progress = [](const std::string&) {},
                       .on_install = [on_install] { return on_install; }};
    HANSA_RETURN_IF_ERROR(run(recover(std::move(ports), at.place, at.settings, std::move(source))));
    return process_of(at).start(EtcdStart::restart, {});
  }
  EtcdProcess process_of(const Machine& at) { return {harness.disk(), harness.clock(), at.settings}; }
  // Starts a cluster whose `head` is "kept".
  Machine running(const std::string& name) {
    const Machine at = machine(name);
    bootstrap(at, "before");
    EXPECT_EQ(code(record(channel(at), "kept")), "ok");
    return at;
  }
  std::shared_ptr<meta::etcd::Channel> connect(const Machine& at) { return runtime.channels()(channel(at)).value(); }
  // Writes the keys `name`0, `name`1 and so on in one revision.
  void put(meta::etcd::Channel& to, const std::string& name, const std::string& value, int count = 1) {
    meta::etcd::TxnRequest txn;
    for (int i = 0; i < count; ++i) txn.success.push_back({.key = "hansa/" + name + std::to_string(i), .value = value});
    EXPECT_EQ(code(run(to.txn(txn, 30s))), "ok");
  }
  std::map<std::string, meta::KeyValue> records_of(meta::etcd::Channel& from) {
    std::map<std::string, meta::KeyValue> out;
    auto all = run(from.range({.key = "hansa/", .end = "hansa0"}, 30s)).value();
    for (auto& stored : all.values) {
      stored.key.erase(0, std::string_view("hansa/").size());
      out[stored.key] = stored;
    }
    return out;
  }
  // Overwrites bytes of a stopped etcd's log, from the first occurrence of `text` on.
  void overwrite_log(const Machine& at, std::string_view text, const std::string& bytes) {
    const std::string file = at.settings.data_dir + "/member/member/wal/0000000000000000-0000000000000000.wal";
    const std::size_t offset = pki::read_file(harness.disk(), file, GiB).value().find(text);
    ASSERT_NE(offset, std::string::npos);
    ASSERT_TRUE(harness.disk().open(file, io::OpenMode::write).value()->write(offset, as_bytes(bytes)));
  }

  sim::RealHarness harness;
  meta::etcd::GrpcRuntime runtime;
  std::string binary;
  std::vector<EtcdSettings> used;
};

TEST_P(BackupTest, RestoreCreatesNewClusterThatRejectsOldMembers) {
  const Machine old = machine("old");
  ASSERT_NO_FATAL_FAILURE(bootstrap(old, "before"));
  ASSERT_EQ(record(channel(old), "kept").value(), "kept");
  const std::string file = harness.directory() + "/snapshot";
  const auto info = take_backup(old, "before", file);
  ASSERT_TRUE(info) << describe(info.error());
  EXPECT_EQ(info->head, "kept");
  EXPECT_EQ(encode(decode_backup(pki::read_file(harness.disk(), file + ".json").value()).value()), encode(*info));

  const Machine bare = machine("bare");
  ASSERT_EQ(code(recover_from(bare, {.snapshot = file})), "ok");
  EXPECT_NE(read_marker(harness.disk(), bare.settings.data_dir).value()->cluster, "before");
  EXPECT_EQ(code(record(channel(bare))), "ok");
  EXPECT_EQ(record(channel(bare)).value_or("none"), "kept");
  ChannelSettings old_member = channel(old);  // It trusts the new CA but presents its old certificate.
  old_member.endpoint = client_url(bare.settings);
  old_member.tls->ca = bare.settings.ca;
  EXPECT_FALSE(run(runtime.maintenance()(old_member).value()->status(1s)));
  const auto again = recover_from(bare, {.snapshot = file});
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, ErrorCode::exists);
}

TEST_P(BackupTest, DamagedBackupIsRejectedBeforeAnythingIsWritten) {
  const Machine old = machine("old");
  ASSERT_NO_FATAL_FAILURE(bootstrap(old, "before"));
  ASSERT_TRUE(record(channel(old), "kept"));
  const std::string file = harness.directory() + "/snapshot";
  ASSERT_TRUE(take_backup(old, "before", file));
  {
    auto damaged = harness.disk().open(file, io::OpenMode::write).value();
    std::byte one{};
    ASSERT_TRUE(damaged->read(5000, Bytes(&one, 1)));
    one ^= std::byte{1};
    ASSERT_TRUE(damaged->write(5000, ConstBytes(&one, 1)));
  }
  const Machine bare = machine("bare");
  const auto made = recover_from(bare, {.snapshot = file});
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().code, ErrorCode::corrupt);
  EXPECT_FALSE(harness.disk().info(bare.settings.data_dir));
  EXPECT_FALSE(harness.disk().info(bare.place.root + "/cluster"));
}

TEST_P(BackupTest, RecoverMakesSurvivorSingleMemberAndRejectsOldMembers) {
  const Machine one = machine("one");
  ASSERT_NO_FATAL_FAILURE(bootstrap(one, "before"));
  ASSERT_TRUE(record(channel(one), "kept"));
  const auto connection = runtime.maintenance()(channel(one)).value();
  // Adding a second voter that never starts destroys the quorum.
  const std::string absent = "https://127.0.0.1:" + std::to_string(meta::etcd::testing::reserve_port());
  ASSERT_TRUE(run(connection->member_add(absent, false, 5s)));
  ASSERT_FALSE(record(channel(one), "lost"));
  for (const char* name : {"node.crt", "node.key"}) {  // Save the credentials of an old member.
    const auto text = pki::read_file(harness.disk(), one.place.root + "/cluster/" + name).value();
    ASSERT_TRUE(pki::replace_file(harness.disk(), harness.directory() + "/" + name, text, io::OpenMode::create));
  }

  ASSERT_EQ(code(recover_from(one)), "ok");
  const auto marker = read_marker(harness.disk(), one.settings.data_dir).value();
  EXPECT_NE(marker->cluster, "before");
  EXPECT_EQ(pki::read_cluster_directory(harness.disk(), one.place.root).value()->cluster, marker->cluster);
  EXPECT_TRUE(harness.disk().info(one.settings.data_dir + "/member.old-1/member/wal")) << "the original data is kept";
  EXPECT_FALSE(harness.disk().info(one.settings.data_dir + "/recovery"));
  EXPECT_EQ(record(channel(one), "after").value_or("none"), "after");
  const std::string directory = harness.directory();
  const ChannelSettings old_member{
      .endpoint = client_url(one.settings),
      .tls = meta::etcd::ClientTls{one.settings.ca, directory + "/node.crt", directory + "/node.key"},
      .user = {},
      .password = {}};
  EXPECT_FALSE(run(runtime.maintenance()(old_member).value()->status(1s)));
}

TEST_P(BackupTest, RecoverRejectsDataOfAnotherCluster) {
  const Machine one = machine("one");
  ASSERT_NO_FATAL_FAILURE(bootstrap(one, "before"));
  ASSERT_TRUE(write_marker(harness.disk(), one.settings.data_dir, {"", one.place.disk, "another"}));
  EXPECT_EQ(recover_from(one).error().code, ErrorCode::precondition);
}

// The database is from before the write, as after a power cut, and the log lacks the write's commit index.
TEST_P(BackupTest, RecoverKeepsWriteThatOnlyTheEndOfTheLogHas) {
  const Machine one = running("one");
  const std::string database = one.settings.data_dir + "/member/member/snap/db";
  ASSERT_TRUE(process_of(one).stop(30s));
  const std::string before = pki::read_file(harness.disk(), database, GiB).value();
  ASSERT_TRUE(process_of(one).start(EtcdStart::restart, {}));
  ASSERT_TRUE(record(channel(one), "acknowledged"));
  ASSERT_TRUE(record(channel(one), std::string(4096, 't')));
  ASSERT_EQ(::kill(process_of(one).running().value(), SIGKILL), 0);
  ASSERT_TRUE(process_of(one).stop(30s));
  ASSERT_TRUE(pki::replace_file(harness.disk(), database, before, io::OpenMode::create));
  overwrite_log(one, std::string(4096, 't'), std::string(2048, '\0'));  // A torn write follows the acknowledged one.
  ASSERT_EQ(code(recover_from(one)), "ok");
  EXPECT_EQ(record(channel(one), "last").value_or("none"), "last");
  EXPECT_EQ(records_of(*connect(one))["head"].version, 3U);

  ASSERT_EQ(::kill(process_of(one).running().value(), SIGKILL), 0);
  ASSERT_EQ(code(recover_from(one)), "ok");
  EXPECT_EQ(record(channel(one)).value_or("none"), "last");
}

TEST_P(BackupTest, ZerosInsideTheLogAreNeverSilentlyTakenForItsEnd) {
  const Machine one = running("one");
  ASSERT_TRUE(record(channel(one), std::string(4096, 't')));
  ASSERT_TRUE(record(channel(one), "acknowledged"));
  ASSERT_TRUE(process_of(one).stop(30s));
  const std::string directory = one.settings.data_dir + "/member/member/wal";
  const RaftPosition intact = read_last_entry(harness.disk(), directory).value();
  EXPECT_EQ(intact.ignored_bytes, 0U);
  overwrite_log(one, std::string(4096, 't'), std::string(2048, '\0'));
  const RaftPosition damaged = read_last_entry(harness.disk(), directory).value();
  EXPECT_LT(damaged.index, intact.index);
  EXPECT_GT(damaged.ignored_bytes, 4096U);
}

TEST_P(BackupTest, RecoverRefusesLogWithDamagedFrameHeader) {
  const Machine one = running("one");
  ASSERT_TRUE(process_of(one).stop(30s));
  for (const char filler : {'\0', '\x7f'}) {
    overwrite_log(one, "", std::string(8, filler));
    EXPECT_THAT(code(recover_from(one)), testing::HasSubstr("is damaged at byte"));
  }
}

TEST_P(BackupTest, RecoverRefusesDamagedLog) {
  const Machine one = running("one");
  ASSERT_TRUE(process_of(one).stop(30s));
  overwrite_log(one, "kept", "K");
  EXPECT_THAT(code(recover_from(one)), testing::HasSubstr("is damaged at byte"));
  EXPECT_EQ(read_marker(harness.disk(), one.settings.data_dir).value()->cluster, "before");
}

TEST_P(BackupTest, InterruptedRecoveryStopsTheServerUntilItIsRepeated) {
  const Machine one = running("one");
  ASSERT_FALSE(recover_from(one, {}, errno_error(EIO, "disk.json")));
  EXPECT_THAT(code(discard_unfinished_recovery(harness.disk(), harness.clock(), one.settings)),
              testing::HasSubstr("`hansa cluster recover` was interrupted"));
  ASSERT_TRUE(process_of(one).archive_data());  // The interruption may come after this step too.
  ASSERT_EQ(code(recover_from(one)), "ok");
  EXPECT_EQ(record(channel(one)).value_or("none"), "kept");
  EXPECT_TRUE(discard_unfinished_recovery(harness.disk(), harness.clock(), one.settings));
}

TEST_P(BackupTest, RecoverCarriesOverTheViewInItsOrderAndAtNoLowerRevision) {
  const Machine one = running("one");
  const auto etcd = connect(one);
  for (int page = 0; page < 12; ++page) put(*etcd, "many/" + std::to_string(page) + "/", "old", 100);
  for (const char* name : {"changed", "deleted", "recreated"}) put(*etcd, name, "old");
  auto expected = records_of(*etcd);
  expected.erase("deleted0");
  expected.erase("many/9/99");
  const auto change = [&expected](const std::string& key, meta::Revision create, meta::Revision mod) {
    expected[key] = {.key = key, .value = "new", .create = create, .mod = mod, .version = 2};
  };
  change("changed0", expected["changed0"].create, 40);
  change("recreated0", 50, 50);
  change("renewed", 30, 60);
  change("zzz", 30, 30);
  change("head", expected["head"].create, 70);
  NullLogger log;
  const auto view =
      meta::sqlite::Replica::open(harness.disk(), harness.clock(), log, {.path = one.place.root + "/view.db"}, {})
          .value();
  std::vector<meta::KeyValue> all;
  for (const auto& [key, stored] : expected) all.push_back(stored);
  ASSERT_TRUE(view->begin_load() && view->load(all) && view->finish_load(70, "origin"));
  const auto read = [&view]() -> Result<std::unique_ptr<meta::Snapshot>> {
    return std::unique_ptr<meta::Snapshot>(view->read().value());
  };
  const std::string origin = std::to_string(run(etcd->status(30s)).value().header.cluster);

  ASSERT_EQ(code(recover_from(one, {.view = read, .view_origin = origin})), "ok");
  ASSERT_TRUE(record(channel(one)));
  auto recovered = records_of(*connect(one));
  EXPECT_EQ(recovered.size(), expected.size());
  recovered["head"].value = "new";
  for (const auto& [key, stored] : expected) {
    const meta::KeyValue& found = recovered[key];
    EXPECT_EQ(std::tie(found.value, found.create, found.mod), std::tie(stored.value, stored.create, stored.mod)) << key;
  }
}

// A second cluster stands for a learner that got other data from the same number of entries.
TEST_P(BackupTest, LearnerWithOtherDataIsFound) {
  const auto leader = connect(running("leader"));
  const auto learner = connect(running("learner"));
  const auto difference = [&] { return run(compare_with_leader(*learner, *leader, "hansa/")).value_or("failed"); };
  const auto add_entries_without_revision = [&] {
    const meta::etcd::TxnOperation no_change{
        .kind = meta::etcd::TxnOperation::Kind::remove, .key = "absent", .value = {}};
    for (int i = 0; i < 5; ++i)
      ASSERT_TRUE(run(learner->txn({.compares = {}, .success = {no_change}, .failure = {}}, 30s)));
  };
  for (int page = 0; page < 12; ++page) {
    for (const auto& etcd : {leader, learner}) put(*etcd, "many/" + std::to_string(page) + "/", "same", 100);
  }
  add_entries_without_revision();
  EXPECT_EQ(difference(), "");
  put(*leader, "tag", "right");
  EXPECT_THAT(difference(), testing::HasSubstr("the same entries gave the learner revision"));
  put(*learner, "tag", "wrong");
  EXPECT_THAT(difference(), testing::HasSubstr("hansa/tag0 differs"));
  put(*leader, "tag", "right");
  put(*learner, "tag", "right", 2);
  EXPECT_THAT(difference(), testing::HasSubstr("hansa/tag1 differs"));
}

INSTANTIATE_TEST_SUITE_P(Etcd, BackupTest,
                         testing::Values(EtcdRelease{"v34", meta::etcd::testing::debian_etcd},
                                         EtcdRelease{"v36", meta::etcd::testing::current_etcd}),
                         [](const auto& release) { return std::string(release.param.name); });

}  // namespace
}  // namespace hansa::managed_etcd::backup_test
