// Tests that the reserve is released on a full disk and recreated when enough space is free.
#include "host/node/reserve.h"

#include <gtest/gtest.h>

#include "sim/ports/disk.h"

namespace hansa::node {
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
    EXPECT_TRUE(file->write(0, as_bytes(bytes)));
  }

  sim::World world{{.seed = 4}};
  sim::SimDisk disk{world, "node"};
  NullLogger log;
};

TEST_F(ReserveTest, IsLimitedToAFractionOfASmallDisk) {
  ASSERT_TRUE(keep_reserve(disk, "/data", default_reserve));
  EXPECT_EQ(reserve(), kept);
}

TEST_F(ReserveTest, IsReleasedOnlyWhenDiskIsFull) {
  ASSERT_TRUE(keep_reserve(disk, "/data", default_reserve));
  use_reserve(disk, log, "/data", default_reserve);
  EXPECT_EQ(reserve(), kept);
  leave_free(100);
  use_reserve(disk, log, "/data", default_reserve);
  EXPECT_FALSE(reserve());
  EXPECT_EQ(disk.space("/data")->available, kept + 100);
}

// Simulates an exhausted quota, where the disk still reports free space.
TEST_F(ReserveTest, IsReleasedWhenWritesFailDespiteFreeSpace) {
  ASSERT_TRUE(keep_reserve(disk, "/data", default_reserve));
  disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space});
  use_reserve(disk, log, "/data", default_reserve);
  EXPECT_FALSE(reserve());
}

TEST_F(ReserveTest, IsRecreatedOnlyWithEnoughFreeSpace) {
  leave_free(kept * reserve_recreate_factor - 1);
  ASSERT_TRUE(keep_reserve(disk, "/data", default_reserve));
  EXPECT_FALSE(reserve());
  ASSERT_TRUE(disk.remove("/data/images"));
  ASSERT_TRUE(keep_reserve(disk, "/data", default_reserve));
  EXPECT_EQ(reserve(), kept);
}

TEST_F(ReserveTest, WriteErrorLeavesNoPartialFile) {
  for (std::uint64_t nth = 1; nth <= 4; ++nth) {
    disk.fail({.call = sim::Call::write, .nth = nth, .code = ErrorCode::out_of_space});
    const auto made = keep_reserve(disk, "/data", default_reserve);
    EXPECT_EQ(made.has_value(), reserve().has_value()) << nth;
    disk.clear_faults();
    (void)disk.remove("/data/reserve");
  }
}

}  // namespace
}  // namespace hansa::node
