// Tests startup, shutdown and crash recovery of a whole node.
#include <functional>

#include "catalog/query/pulls.h"
#include "catalog/records/format_record.h"
#include "host/node/testing/fixture.h"

namespace hansa::node::testing::node_test {
namespace {

TEST(NodeTest, RestartKeepsEverything) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one", "two"});
  const auto begun =
      fixture.run(fixture.registry().begin_upload(fixture.alice(), name("team/app"), oci::Algorithm::sha256)).value();
  io::MemorySource first(as_bytes("hal"));
  ASSERT_TRUE(fixture.run(
      fixture.registry().append_upload(fixture.alice(), name("team/app"), begun.session, std::nullopt, first)));
  fixture.restart();
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), "two");
  // The upload resumes at its offset.
  const auto status = fixture.run(fixture.registry().upload_status(fixture.alice(), name("team/app"), begun.session));
  ASSERT_TRUE(status) << describe(status.error());
  EXPECT_EQ(status->received, 3U);
  io::MemorySource rest(as_bytes("ves"));
  ASSERT_TRUE(fixture.run(fixture.registry().finish_upload(fixture.alice(), name("team/app"), begun.session,
                                                           std::nullopt, rest, digest("halves"))));
  EXPECT_EQ(fixture.pull_blob("team/app", digest("halves")), "halves");
}

TEST(NodeTest, PowerFailureKeepsAcknowledgedPushes) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Fixture fixture(small_options(), seed);
    const std::string body = fixture.push_image("team/app", "v1", {"one", "two"});
    fixture.crash();
    fixture.start();
    EXPECT_EQ(fixture.pull("team/app", "v1"), body) << "seed " << seed;
    EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), "two") << "seed " << seed;
  }
}

TEST(NodeTest, PullCountsSurviveCleanShutdown) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one"});
  const auto stats = [&fixture] {
    auto view = fixture.node->catalog().snapshot().value();
    return view.stats(name("team/app")).value();
  };
  fixture.pull("team/app", "v1");
  fixture.pull("team/app", digest(body).text());
  fixture.pull("team/app", "absent");
  fixture.run_for(std::chrono::minutes(5));
  ASSERT_TRUE(stats());
  EXPECT_EQ(stats()->record.pulls, 2U);
  const auto pulls_of = [&fixture](const std::string& reference) {
    auto view = fixture.node->catalog().snapshot().value();
    return catalog::folded_pulls(view, name("team/app")).value().at(catalog::pull_id(reference));
  };
  EXPECT_EQ(pulls_of(":v1").pulls, 1U);
  EXPECT_EQ(pulls_of(digest(body).text()).pulls, 2U);
  fixture.pull("team/app", "v1");
  fixture.restart();
  fixture.run_for(std::chrono::minutes(5));
  EXPECT_EQ(stats()->record.pulls, 3U);
}

TEST(NodeTest, SecondNodeOnTheSameRootIsRefused) {
  Fixture fixture;
  const Ports ports{.disk = fixture.disk,
                    .clock = fixture.clock,
                    .random = fixture.random,
                    .executor = fixture.executor,
                    .log = fixture.log};
  const auto second = fixture.run(Node::start(ports, small_options()));
  EXPECT_TRUE(fails_with(second, ErrorCode::conflict));
  fixture.push_image("team/app", "v1", {"one"});  // The first node is unaffected.
}

TEST(NodeTest, StatusCountsRepositoriesManifestsAndUploads) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one"});
  fixture.push_image("team/other", "v1", {"two"});
  const auto begun =
      fixture.run(fixture.registry().begin_upload(fixture.alice(), name("team/app"), oci::Algorithm::sha256));
  ASSERT_TRUE(begun);
  const Status status = fixture.node->status();
  EXPECT_TRUE(status.ready);
  EXPECT_EQ(status.repositories, 2U);
  EXPECT_EQ(status.manifests, 2U);
  EXPECT_EQ(status.uploads, 1U);
}

// ---- corruption -------------------------------------------------------------------------------------------------

std::string file_of(const oci::Digest& digest) {
  return "/data/blobs/sha256/" + digest.hex().substr(0, 2) + "/" + digest.hex();
}

TEST(NodeTest, DamagedBytesAreReportedAndNotServed) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one", "two"});
  fixture.disk.flip(file_of(digest("two")), 1);
  fixture.restart();
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), to_string(ErrorCode::corrupt));
  EXPECT_EQ(fixture.node->status().corrupt_blobs, 1U);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("one")), "one");
  // The blob must not be reported as absent, because its record still exists (P8). Pushing it again repairs it.
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), to_string(ErrorCode::unavailable));
  fixture.push_blob("team/app", "two");
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), "two");
}

TEST(NodeTest, ScrubFindsCorruptionInUnreadBlobs) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one", "two"});
  fixture.disk.flip(file_of(digest("two")), 1);
  std::uint64_t seen = 0;
  const auto report =
      fixture.run(fixture.node->scrub([&seen](const blob::ScrubReport& so_far) { seen = so_far.checked; }, 0));
  ASSERT_TRUE(report) << describe(report.error());
  EXPECT_EQ(report->checked, 4U);  // The config, two layers and the manifest.
  EXPECT_EQ(report->corrupt, std::vector{digest("two")});
  EXPECT_EQ(seen, 4U);
}

// ---- identity (H4) ----------------------------------------------------------------------------------------------

std::string read_file(Fixture& fixture, const std::string& path) {
  auto file = fixture.disk.open(path, io::OpenMode::read).value();
  std::string text(file->size().value(), '\0');
  EXPECT_TRUE(file->read(0, Bytes(reinterpret_cast<std::byte*>(text.data()), text.size())));
  return text;
}
void write_file(Fixture& fixture, const std::string& path, const std::string& text) {
  auto file = fixture.disk.open(path, io::OpenMode::create).value();
  EXPECT_TRUE(file->truncate(0));
  EXPECT_TRUE(file->write(0, as_bytes(text)));
  EXPECT_TRUE(file->sync());
}

TEST(NodeTest, NewerFormatStopsTheStart) {
  Fixture fixture;
  const std::string before = read_file(fixture, "/data/disk.json");
  catalog::FormatRecord newer;
  newer.number = newest_format + 1;
  ASSERT_TRUE(fixture.run(fixture.node->catalog().submit([newer](const catalog::Planning& p) -> Result<catalog::Plan> {
    return catalog::Plan{meta::Commit{p.operation, {}, {{std::string(catalog::format_key), encode(newer), 0}}, {}}, {}};
  })));
  fixture.stop();
  const auto refusal = [&fixture] {
    const auto started = fixture.try_start();
    return started ? "" : started.error().message;
  };
  EXPECT_TRUE(refusal().contains("/data/disk.json has format " + std::to_string(newer.number)));
  // After a crash, only the metadata has the new format.
  write_file(fixture, "/data/disk.json", before);
  EXPECT_TRUE(refusal().contains("the metadata has format " + std::to_string(newer.number)));
  EXPECT_EQ(read_file(fixture, "/data/disk.json"), before);
}

TEST(NodeTest, IdentityThatCannotBeReadStopsTheStart) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  const std::string good = read_file(fixture, "/data/disk.json");
  write_file(fixture, "/data/disk.json", good.substr(0, good.size() / 2));
  const auto refused = fixture.try_start();
  EXPECT_TRUE(fails_with(refused, ErrorCode::corrupt, Subject::file));
  write_file(fixture, "/data/disk.json", good);
  fixture.start();
  EXPECT_NE(fixture.pull("team/app", "v1"), to_string(ErrorCode::not_found));
}

TEST(NodeTest, IdentityOfAnEarlierStartMakesItANewDisk) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  const std::string old = read_file(fixture, "/data/disk.json");
  for (int i = 0; i < 2; ++i) {
    fixture.start();
    fixture.stop();
  }
  const auto disk_of = [](const std::string& text) { return text.substr(text.find("\"disk\""), 50); };
  ASSERT_EQ(disk_of(read_file(fixture, "/data/disk.json")), disk_of(old));
  write_file(fixture, "/data/disk.json", old);
  fixture.start();
  EXPECT_NE(disk_of(read_file(fixture, "/data/disk.json")), disk_of(old));
  // The node still serves its blobs and accepts pushes.
  EXPECT_NE(fixture.pull("team/app", "v1"), to_string(ErrorCode::not_found));
  fixture.push_image("team/app", "v2", {"two"});
}

// The blobs are trusted only after all have been verified. A restart in between starts over.
TEST(NodeTest, VerificationOfNewDiskCompletesAcrossRestart) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one", "two"});
  fixture.stop();
  const std::string old = read_file(fixture, "/data/disk.json");
  fixture.start();
  fixture.stop();
  write_file(fixture, "/data/disk.json", old);
  fixture.disk.flip(file_of(digest("two")), 1);
  const auto unchecked = [&] { return read_file(fixture, "/data/disk.json").contains("\"unverified\": true"); };
  fixture.start();
  EXPECT_TRUE(unchecked());
  fixture.kill();
  fixture.start();
  EXPECT_TRUE(unchecked());
  fixture.run_for(std::chrono::seconds(10));
  EXPECT_EQ(fixture.node->status().corrupt_blobs, 1U);
  EXPECT_FALSE(unchecked());
  fixture.restart();
  EXPECT_FALSE(unchecked());
}

TEST(NodeTest, LostIdentityIsRecreated) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  ASSERT_TRUE(fixture.disk.remove("/data/disk.json"));
  fixture.start();
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
  fixture.push_image("team/app", "v2", {"two"});
}

// Without the catalog every blob would be unreferenced, and garbage collection would delete them all.
TEST(NodeTest, LostCatalogStopsTheStart) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  for (const auto* file : {"/data/hansa.db", "/data/hansa.db-wal"}) (void)fixture.disk.remove(file);
  const auto refused = fixture.try_start();
  EXPECT_TRUE(fails_with(refused, ErrorCode::corrupt, Subject::file));
  EXPECT_TRUE(fixture.has_file(digest("one")));
}

// An interrupted restore can leave blobs without any file that shows that a registry existed.
TEST(NodeTest, BlobsWithoutAnyCatalogStopTheStart) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  for (const auto* file : {"hansa.db", "hansa.db-wal", "disk.json"}) {
    ASSERT_TRUE(fixture.disk.rename("/data/" + std::string(file), "/" + std::string(file)));
  }
  EXPECT_TRUE(fails_with(fixture.try_start(), ErrorCode::corrupt, Subject::file));
  EXPECT_TRUE(fixture.has_file(digest("one")));
  for (const auto* file : {"hansa.db", "hansa.db-wal", "disk.json"}) {
    ASSERT_TRUE(fixture.disk.rename("/" + std::string(file), "/data/" + std::string(file)));
  }
  fixture.start();
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
}

// Otherwise later commits would be lost at the next restart, and garbage collection would use the old catalog.
TEST(NodeTest, RestoringBackupOverRunningNodeIsDetected) {
  int displaced_calls = 0;
  Options options = small_options();
  options.displaced = [&displaced_calls] { ++displaced_calls; };
  Fixture fixture(options);
  fixture.push_image("team/app", "v1", {"one"});
  ASSERT_TRUE(fixture.disk.open("/copy.db", io::OpenMode::create));
  fixture.collect();
  EXPECT_EQ(displaced_calls, 0);
  ASSERT_TRUE(fixture.disk.rename("/copy.db", "/data/hansa.db"));
  fixture.run_for(std::chrono::seconds(10));
  EXPECT_GT(displaced_calls, 0);
}

// The node created a new registry under the mount point, which references none of the real disk's blobs.
TEST(NodeTest, ADiskThatIsMountedAfterTheStartIsNotSwept) {
  int displaced_calls = 0;
  Options options = small_options();
  options.displaced = [&displaced_calls] { ++displaced_calls; };
  Fixture fixture(options);
  fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  ASSERT_TRUE(fixture.disk.rename("/data", "/real"));
  fixture.start();
  fixture.collect();
  EXPECT_EQ(displaced_calls, 0);
  ASSERT_TRUE(fixture.disk.rename("/data", "/hidden"));
  ASSERT_TRUE(fixture.disk.rename("/real", "/data"));
  fixture.collect();
  EXPECT_GT(displaced_calls, 0);
  EXPECT_TRUE(fixture.has_file(digest("one")));
  // Put the directory back, so that shutdown finds its own files.
  ASSERT_TRUE(fixture.disk.rename("/data", "/real"));
  ASSERT_TRUE(fixture.disk.rename("/hidden", "/data"));
}

// A copy of the directory then includes an empty WAL, which replaces that of a crashed node when it is restored.
TEST(NodeTest, CleanShutdownLeavesEmptyWal) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one"});
  fixture.stop();
  const auto log = fixture.disk.info("/data/hansa.db-wal");
  ASSERT_TRUE(log) << describe(log.error());
  EXPECT_EQ(log->size, 0U);
  fixture.start();
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
}

}  // namespace
}  // namespace hansa::node::testing::node_test
