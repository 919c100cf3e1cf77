// Tests that CoalescingFile buffers writes without the writer noticing.
#include "store/meta/sqlite/coalescing_file.h"

#include <gtest/gtest.h>

#include "store/meta/sqlite/testing/fixtures.h"

namespace hansa::meta::sqlite::testing::coalescing_file_test {
namespace {

class CoalescingFileTest : public ::testing::Test {
 protected:
  static std::string text_of(io::File& from) {
    std::string text(2 * max_coalesced_bytes, '?');
    text.resize(from.read(0, std::as_writable_bytes(std::span(text))).value());
    return text;
  }

  sim::World world;
  sim::SimDisk disk{world, "n1"};
  CoalescingFile file{disk.open("/log", io::OpenMode::create).value()};
  std::unique_ptr<io::File> other_handle = disk.open("/log", io::OpenMode::read).value();
};

TEST_F(CoalescingFileTest, ConsecutiveWritesReachTheFileOnSync) {
  ASSERT_TRUE(file.write(0, as_bytes("head ")));
  ASSERT_TRUE(file.write(5, as_bytes("page")));
  EXPECT_EQ(text_of(*other_handle), "");
  ASSERT_TRUE(file.sync());
  EXPECT_EQ(text_of(*other_handle), "head page");
}

TEST_F(CoalescingFileTest, WriterSeesItsOwnWritesInOrder) {
  ASSERT_TRUE(file.write(0, as_bytes("head page")));
  ASSERT_TRUE(file.write(0, as_bytes("HEAD")));
  EXPECT_EQ(text_of(file), "HEAD page");
  ASSERT_TRUE(file.write(9, as_bytes(" more")));
  EXPECT_EQ(file.size().value(), 14U);
  ASSERT_TRUE(file.write(14, as_bytes(" cut")));
  ASSERT_TRUE(file.truncate(4));
  EXPECT_EQ(text_of(file), "HEAD");
}

TEST_F(CoalescingFileTest, BufferIsFlushedAtItsLimit) {
  ASSERT_TRUE(file.write(0, as_bytes(std::string(max_coalesced_bytes, 'x'))));
  ASSERT_TRUE(file.write(max_coalesced_bytes, as_bytes("y")));
  EXPECT_EQ(other_handle->size().value(), max_coalesced_bytes);
}

TEST_F(CoalescingFileTest, FailedWriteFailsSyncAndIsNotRetried) {
  ASSERT_TRUE(file.write(0, as_bytes("given up")));
  disk.fail({.call = sim::Call::write, .nth = 1});
  EXPECT_FALSE(file.sync());
  disk.clear_faults();
  const std::string before = text_of(*other_handle);
  ASSERT_TRUE(file.sync());
  EXPECT_EQ(text_of(*other_handle), before);
}

}  // namespace
}  // namespace hansa::meta::sqlite::testing::coalescing_file_test
