// Tests that the index follows the catalog through restarts, crashes, restores and faults of its own file.
#include <gtest/gtest.h>

#include <chrono>
#include <span>
#include <string>

#include "base/json.h"
#include "extensions/search/index_copy.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/testing/fixture.h"
#include "host/node/components.h"

namespace hansa::search::testing::recovery_test {
namespace {

using std::chrono::seconds;

class Recovery : public ::testing::Test, public SearchFixture {
 protected:
  static std::string read_file(io::Disk& from, const std::string& path) {
    const auto file = from.open(path, io::OpenMode::read).value();
    std::string bytes(file->size().value(), '\0');
    EXPECT_TRUE(file->read(0, std::as_writable_bytes(std::span(bytes))));
    return bytes;
  }
  void write_file(const std::string& path, const std::string& bytes) {
    const auto file = disk.open(path, io::OpenMode::create).value();
    ASSERT_TRUE(file->truncate(0) && file->write(0, as_bytes(bytes)));
  }
  static std::string blob_path(const std::string& content) {
    return "/data/blobs/sha256/" + digest(content).hex().substr(0, 2) + "/" + digest(content).hex();
  }
  void expect_rebuilt(const std::string& reason) {
    EXPECT_EQ(names_of(images()), Names{"app:v1"});
    EXPECT_EQ(status().state, Status::State::ready);
    EXPECT_EQ(status().reason, reason);
    EXPECT_EQ(status().rebuilds, 1U);
  }
};

TEST_F(Recovery, MissedChangesAreFoundWithoutReadingKnownImagesAgain) {
  push("kept", "v1", config("s390x"));
  push("gone", "v1");
  push("moved", "v1");
  ASSERT_EQ(images().total, 3U);
  restart(node::testing::small_options());
  ASSERT_TRUE(remove("gone", "v1"));
  push("moved", "v1", config("arm64"));
  push("new", "v1");
  ASSERT_TRUE(disk.remove(blob_path(config("s390x"))));
  restart(with_search());
  EXPECT_EQ(names_of(images()), (Names{"kept:v1", "moved:v1", "new:v1"}));
  EXPECT_EQ(names_of(images({.filter = {.arch = {"arm64", "s390x"}}})), (Names{"kept:v1", "moved:v1"}));
  EXPECT_EQ(status().reason, "the index had missed changes of the catalog");
  EXPECT_EQ(status().rebuilds, 0U);
}

TEST_F(Recovery, IndexOfALaterStateFollowsARestoredCatalog) {
  push("app", "v1");
  stop();
  const std::string backup = read_file(disk, "/data/hansa.db");
  start();
  push("app", "lost");
  ASSERT_EQ(images().total, 2U);
  stop();
  write_file("/data/hansa.db", backup);
  start();
  push("app", "other");
  EXPECT_EQ(names_of(images()), (Names{"app:other", "app:v1"}));
}

TEST_F(Recovery, CrashLosesNothing) {
  for (int round = 1; round <= 4; ++round) {
    push("app", "v" + std::to_string(round));
    if (round % 2 == 0) run_for(seconds(1));
    crash();
    start();
    EXPECT_EQ(images().total, static_cast<std::uint64_t>(round));
  }
}

TEST_F(Recovery, BuildTakesSeveralStepsAndReportsItsProgress) {
  restart(node::testing::small_options());
  constexpr std::size_t count = max_step_keys + 20;
  push_blob("app", "{}");
  for (std::size_t i = 0; i < count; ++i) {
    const std::string annotations = R"(,"annotations":{"n":")" + std::to_string(i) + "\"}";
    put_body("app", "v" + std::to_string(i), node::testing::image("{}", {}, annotations));
  }
  restart(with_search());
  while (status().percent == 0) run_for(std::chrono::microseconds(100));
  EXPECT_EQ(status().state, Status::State::building);
  EXPECT_EQ(status().percent, 100 * max_step_keys / count);
  run_for(seconds(10));
  EXPECT_EQ(images({.page = {.limit = 0}}).total, count);
  EXPECT_EQ(status().percent, 100U);
}

TEST_F(Recovery, UnreadableConfigurationIsReadLater) {
  restart(node::testing::small_options());
  push("app", "v1");
  const std::string path = blob_path(config("amd64"));
  ASSERT_TRUE(disk.rename(path, "/data/aside"));
  restart(with_search());
  EXPECT_EQ(repositories().items.at(0).newest->manifests.at(0).config_state, ConfigState::pending);
  run_for(seconds(2));
  EXPECT_EQ(of(*node).statistics().incomplete_manifests, 1U);
  ASSERT_TRUE(disk.rename("/data/aside", path));
  run_for(seconds(10));
  EXPECT_EQ(names_of(repositories({.filter = {.arch = {"amd64"}}})), Names{"app"});
  EXPECT_EQ(of(*node).statistics().incomplete_manifests, 0U);
}

TEST_F(Recovery, UnreadableManifestIsDescribedByItsRecord) {
  restart(node::testing::small_options());
  const std::string body = push("app", "v1");
  ASSERT_TRUE(disk.remove(blob_path(body)));
  restart(with_search());
  EXPECT_EQ(image("app", "v1")->size, body.size() + config("amd64").size() + 5);
}

TEST_F(Recovery, DamageToAnyPageIsHarmlessOrRepaired) {
  push("app", "v1");
  ASSERT_EQ(images().total, 1U);
  stop();
  const std::string intact = read_file(disk, index_path);
  int rebuilds = 0;
  for (std::size_t offset = 1000; offset < intact.size(); offset += meta::sqlite::page_size) {
    write_file(index_path, intact);
    disk.flip(index_path, offset);
    start();
    const auto first = ask(&Session::images, ImageQuery{});
    EXPECT_TRUE(first ? first->total == 1 : first.error().code == ErrorCode::unavailable) << offset;
    run_for(seconds(2));
    EXPECT_EQ(names_of(images()), Names{"app:v1"}) << offset;
    if (status().reason == "the index file was damaged") ++rebuilds;
    stop();
  }
  EXPECT_GE(rebuilds, 5);
}

TEST_F(Recovery, FileThatIsDeletedWhileInUseIsRebuilt) {
  push("app", "v1");
  ASSERT_EQ(images().total, 1U);
  ASSERT_TRUE(disk.remove(index_path));
  run_for(seconds(2));
  expect_rebuilt("the index file was deleted");
  EXPECT_TRUE(disk.has(index_path));
}

TEST_F(Recovery, FileOfAnotherRegistryIsRebuilt) {
  SearchFixture other(with_search(), 2);
  other.push("foreign", "v1");
  ASSERT_EQ(other.images().total, 1U);
  other.stop();
  push("app", "v1");
  for (const std::string& path : {index_path, std::string("/data/hansa.db")}) {
    stop();
    write_file(index_path, read_file(other.disk, path));
    start();
    expect_rebuilt("the index file belonged to another registry or version");
  }
}

TEST_F(Recovery, IndexThatCannotBeOpenedDoesNotStopPushes) {
  stop();
  ASSERT_TRUE(disk.remove(index_path) && disk.make_directories(index_path));
  start();
  push("app", "v1");
  run_for(seconds(5));
  EXPECT_EQ(status().state, Status::State::failing);
  EXPECT_TRUE(fails_with(image("app", "v1"), ErrorCode::unavailable));
  ASSERT_TRUE(disk.remove(index_path));
  run_for(seconds(15));
  EXPECT_EQ(names_of(images()), Names{"app:v1"});
}

TEST_F(Recovery, OfferedFileStaysUnchangedUntilItsCopyEnds) {
  const Ports ports{node->metadata(), node->catalog(), node->components().plane, disk, clock, log};
  Index offered(disk, clock, "/data/offered.db", "owner");
  ASSERT_TRUE(offered.ensure_open());
  CopySource source(ports, offered);
  const auto request = [&](const std::string& copy, int offset) {
    return source.answer(Json{{"identity", offered.identity()}, {"copy", copy}, {"offset", offset}}.dump());
  };
  EXPECT_TRUE(fails_with(source.answer(R"({"identity":"other"})"), ErrorCode::unsupported));
  const std::string first = request("", 0).value().result;
  const std::string copy = find_json_string(parse_json(first), "copy").value();
  ASSERT_TRUE(IndexWriter(node->catalog(), offered).store_cursor({.revision = 7, .operation = "later"}));
  EXPECT_TRUE(fails_with(offered.freeze(), ErrorCode::unavailable)) << "a checkpoint must not pass the copy";
  EXPECT_EQ(request("", 0).value().result, first);
  run_for(max_copy_join_time + seconds(1));
  EXPECT_TRUE(fails_with(request("", 0), ErrorCode::unavailable));
  EXPECT_TRUE(request(copy, 1));
  run_for(max_copy_part_time + seconds(1));
  source.end_if_idle();
  EXPECT_TRUE(request("", 0));
  EXPECT_TRUE(fails_with(request(copy, 1), ErrorCode::unavailable));
}

TEST_F(Recovery, DamagedCopyIsReplacedByAnEmptyFile) {
  Index receiver(disk, clock, "/data/received.db", "owner");
  ASSERT_TRUE(receiver.ensure_open());
  write_file(receiver.copy_path(), std::string(meta::sqlite::page_size, 'x'));
  receiver.adopt_copy();
  EXPECT_EQ(receiver.ensure_open().value(), Index::Fault::damaged);
}

TEST(BucketSearch, FindsPushesAndSurvivesARestart) {
  SearchFixture fixture(with_search(node::testing::bucket_options()));
  fixture.push("app", "v1", config("arm64"));
  EXPECT_EQ(names_of(fixture.images({.filter = {.arch = {"arm64"}}})), Names{"app:v1"});
  fixture.restart();
  EXPECT_EQ(names_of(fixture.images({.filter = {.arch = {"arm64"}}})), Names{"app:v1"});
  EXPECT_EQ(fixture.status().rebuilds, 0U);
}

}  // namespace
}  // namespace hansa::search::testing::recovery_test
