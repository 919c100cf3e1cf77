// Tests that an online backup is a complete, independent data directory.
#include "io/scope.h"
#include "node/testing/fixture.h"

namespace hansa::node::testing {
namespace {

Options on_the_copy() {
  Options options = small_options();
  options.root = "/copy";
  return options;
}

TEST(BackupTest, KeepsImagesThatAreLaterDeleted) {
  Fixture fixture;
  const std::string body = fixture.push_image("team/app", "v1", {"one", "two"});
  const auto blobs = fixture.run(fixture.node->back_up("/copy"));
  ASSERT_TRUE(blobs) << describe(blobs.error());
  EXPECT_EQ(*blobs, 4U);  // The config, two layers and the manifest.
  fixture.push_image("team/app", "v2", {"three"});
  ASSERT_TRUE(fixture.remove("team/app", digest(body).text()));
  for (int i = 0; i < 20; ++i) {
    fixture.ticks(1);
    fixture.collect();
  }
  ASSERT_FALSE(fixture.has_file(digest("one")));
  fixture.restart(on_the_copy());
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("one")), "one");
  EXPECT_EQ(fixture.pull("team/app", "v2"), to_string(ErrorCode::not_found));
  fixture.push_image("team/app", "v2", {"three"});
}

TEST(BackupTest, SurvivesPowerFailureOnceAcknowledged) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Fixture fixture(small_options(), seed);
    const std::string body = fixture.push_image("team/app", "v1", {"one"});
    ASSERT_TRUE(fixture.run(fixture.node->back_up("/copy")));
    fixture.crash();
    fixture.start();
    fixture.restart(on_the_copy());
    EXPECT_EQ(fixture.pull("team/app", "v1"), body) << "seed " << seed;
    EXPECT_EQ(fixture.pull_blob("team/app", digest("one")), "one") << "seed " << seed;
  }
}

// The backup is either complete or absent, and a failure does not block the next attempt.
TEST(BackupTest, DiskErrorLeavesNoPartialBackup) {
  std::uint64_t n = 0;
  for (bool hit = true; hit;) {
    ++n;
    ASSERT_LT(n, 1000U) << "the backup never ends";
    Fixture fixture(small_options(), n);
    const std::string body = fixture.push_image("team/app", "v1", {"one"});
    const std::uint64_t before = fixture.disk.calls(sim::Call::any);
    fixture.disk.fail({.call = sim::Call::any, .nth = n, .code = ErrorCode::out_of_space});
    const auto first = fixture.run(fixture.node->back_up("/copy"));
    hit = fixture.disk.calls(sim::Call::any) >= before + n;
    fixture.disk.clear_faults();
    if (!first) {
      EXPECT_FALSE(fixture.disk.info("/copy")) << "disk call " << n;
      const auto second = fixture.run(fixture.node->back_up("/copy"));
      ASSERT_TRUE(second) << "disk call " << n << ": " << describe(second.error());
    }
    fixture.restart(on_the_copy());
    EXPECT_EQ(fixture.pull("team/app", "v1"), body) << "disk call " << n;
    EXPECT_EQ(fixture.pull_blob("team/app", digest("one")), "one") << "disk call " << n;
  }
  EXPECT_GT(n, 20U);
}

TEST(BackupTest, RefusesToOverwriteExistingDirectory) {
  Fixture fixture;
  ASSERT_TRUE(fixture.disk.make_directories("/copy"));
  EXPECT_TRUE(fails_with(fixture.run(fixture.node->back_up("/copy")), ErrorCode::exists, Subject::file));
}

// A concurrent collection could delete blobs that the copied metadata references.
TEST(BackupTest, ExcludesConcurrentGarbageCollection) {
  Fixture fixture;
  fixture.push_image("team/app", "v1", {"one"});
  Result<std::uint64_t> backed_up = make_error(ErrorCode::internal, "not tried");
  Result<void> collected;
  const auto back_up = [&]() -> io::Task<void> { backed_up = co_await fixture.node->back_up("/copy"); };
  const auto collect = [&]() -> io::Task<void> { collected = co_await fixture.node->collect(); };
  const auto both = [&](bool backup_first) -> io::Task<void> {
    io::TaskScope scope(fixture.executor);
    if (backup_first) scope.spawn("backup", back_up());
    scope.spawn("collection", collect());
    if (!backup_first) scope.spawn("backup", back_up());
    co_await scope.join();
  };
  fixture.run(both(true));
  EXPECT_TRUE(backed_up);
  EXPECT_TRUE(fails_with(collected, ErrorCode::conflict));
  ASSERT_TRUE(fixture.disk.rename("/copy", "/older"));
  fixture.run(both(false));  // The backup waits for the running collection.
  EXPECT_TRUE(backed_up);
  EXPECT_TRUE(collected);
}

}  // namespace
}  // namespace hansa::node::testing
