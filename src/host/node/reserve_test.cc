// Tests that the reserve is released on a full disk and recreated when enough space is free.
#include "host/node/reserve.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "catalog/testing/fixture.h"
#include "sim/ports/disk.h"

namespace hansa::node::reserve_test {
namespace {

constexpr std::uint64_t disk_bytes = 10 * MiB;
constexpr std::uint64_t kept = disk_bytes / reserve_disk_fraction;

class ReserveTest : public ::testing::Test {
 protected:
  ReserveTest() {
    disk.set_capacity(disk_bytes);
    EXPECT_TRUE(disk.make_directories("/data"));
  }
  std::optional<std::uint64_t> reserve() {
    const auto info = disk.info("/data/reserve");
    return info ? std::optional(info->size) : std::nullopt;
  }
  void leave_free(std::uint64_t left) {
    auto file = disk.open("/data/images", io::OpenMode::create).value();
    const std::string bytes(disk.space("/data")->available - left, 'i');
    EXPECT_TRUE(file->write(file->size().value(), as_bytes(bytes)));
  }

  sim::World world{{.seed = 4}};
  sim::SimDisk disk{world, "node"};
  Reserve space{disk, "/data", default_reserve};
  const std::unique_ptr<io::Disk> metadata = with_reserve(disk, space, {"/data/log"});
};

TEST_F(ReserveTest, IsLimitedToAFractionOfASmallDisk) {
  ASSERT_TRUE(space.keep());
  EXPECT_EQ(reserve(), kept);
}

TEST(ReserveAtAnUpgrade, RebuildUsesItOrNamesTheWayOutAndLeavesTheDatabaseToThePreviousVersion) {
  for (const std::uint64_t size : {16 * KiB, 512 * KiB}) {
    catalog::testing::Fixture fixture;
    fixture.put("app", "m", catalog::testing::image({}), {"v1"});
    fixture.close();
    fixture.disk.set_capacity(std::max<std::uint64_t>(4 * MiB, size * reserve_disk_fraction));
    Reserve reserve(fixture.disk, "/data", size);
    ASSERT_TRUE(reserve.keep());
    // A file fills the disk, because a lower capacity would also lower the size of the reserve.
    const std::string images(fixture.disk.space("/data")->available, 'i');
    ASSERT_TRUE(fixture.disk.open("/data/images", io::OpenMode::create).value()->write(0, as_bytes(images)));
    const auto disk = with_reserve(fixture.disk, reserve, {"/data/hansa.db", "/data/hansa.db-wal"});
    meta::sqlite::StoreOptions options;
    options.database.path = "/data/hansa.db";
    options.own_thread = false;
    catalog::testing::RebuiltView next_version(fixture.view, 2);
    const auto upgraded = meta::sqlite::Store::open(*disk, fixture.clock, fixture.log, options, {&next_version});
    ASSERT_EQ(upgraded.has_value(), size == 512 * KiB);
    if (upgraded) continue;
    EXPECT_TRUE(upgraded.error().message.contains("MiB on its disk and start again")) << upgraded.error().message;
    EXPECT_EQ(fixture.disk.info("/data/reserve").value().size, size);
    ASSERT_TRUE(reserve.release(size));  // A node takes what it needs, but the fixture opens the plain disk.
    ASSERT_NO_FATAL_FAILURE(fixture.open());
    EXPECT_TRUE(fixture.now().tag(catalog::testing::name("app"), catalog::testing::tag("v1")).value());
  }
}

TEST_F(ReserveTest, ServesOnlyTheNamedFilesAndGetsTheirSpaceBack) {
  ASSERT_TRUE(space.keep());
  EXPECT_FALSE(space.is_needed());
  const std::string bytes(128 * KiB, 'x');
  for (int start = 0; start < 10; ++start) {
    leave_free(0);
    EXPECT_TRUE(space.is_needed());
    EXPECT_FALSE(metadata->open("/data/blob", io::OpenMode::create).value()->write(0, as_bytes(bytes)));
    EXPECT_TRUE(metadata->open("/data/log", io::OpenMode::create).value()->write(0, as_bytes(bytes)));
    EXPECT_EQ(reserve(), kept - bytes.size());
    ASSERT_TRUE(metadata->remove("/data/log"));
    EXPECT_EQ(reserve(), kept);
  }
}

TEST_F(ReserveTest, WriteBeyondItFails) {
  ASSERT_TRUE(space.keep());
  leave_free(0);
  const auto log = metadata->open("/data/log", io::OpenMode::create).value();
  EXPECT_EQ(log->write(0, as_bytes(std::string(kept + 1, 'x'))).error().code, ErrorCode::out_of_space);
}

// Simulates an exhausted quota, where the disk still reports free space.
TEST_F(ReserveTest, IsReleasedWhenWritesFailDespiteFreeSpace) {
  ASSERT_TRUE(space.keep());
  disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space});
  EXPECT_TRUE(metadata->open("/data/log", io::OpenMode::create).value()->write(0, as_bytes("commit")));
  EXPECT_LT(reserve(), kept);
}

TEST_F(ReserveTest, IsRecreatedOnlyWithEnoughFreeSpace) {
  leave_free(kept * reserve_recreate_factor - 1);
  ASSERT_TRUE(space.keep());
  EXPECT_FALSE(reserve());
  ASSERT_TRUE(disk.remove("/data/images"));
  ASSERT_TRUE(space.keep());
  EXPECT_EQ(reserve(), kept);
}

TEST_F(ReserveTest, IsCompletedAfterAFailedWrite) {
  disk.fail({.call = sim::Call::write, .nth = 2, .code = ErrorCode::out_of_space});
  ASSERT_TRUE(space.keep());
  EXPECT_LT(reserve(), kept);
  ASSERT_TRUE(space.keep());
  EXPECT_EQ(reserve(), kept);
}

}  // namespace
}  // namespace hansa::node::reserve_test
