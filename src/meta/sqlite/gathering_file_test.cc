// Writes that wait for each other, and what must not notice that.
#include "meta/sqlite/gathering_file.h"

#include <gtest/gtest.h>

#include "meta/sqlite/testing/fixtures.h"

namespace hansa::meta::sqlite::testing {
namespace {

class Gathering : public ::testing::Test {
 protected:
  static std::string text_of(io::File& from) {
    std::string text(2 * max_gathered_bytes, '?');
    text.resize(from.read(0, std::as_writable_bytes(std::span(text))).value());
    return text;
  }

  sim::World world;
  sim::SimDisk disk{world, "n1"};
  GatheringFile file{disk.open("/log", io::OpenMode::create).value()};
  std::unique_ptr<io::File> beside = disk.open("/log", io::OpenMode::read).value();
};

TEST_F(Gathering, WritesThatFollowOnEachOtherArriveWithTheSync) {
  ASSERT_TRUE(file.write(0, as_bytes("head ")));
  ASSERT_TRUE(file.write(5, as_bytes("page")));
  EXPECT_EQ(text_of(*beside), "");
  ASSERT_TRUE(file.sync());
  EXPECT_EQ(text_of(*beside), "head page");
}

TEST_F(Gathering, WhoWritesSeesEverythingInItsOrder) {
  ASSERT_TRUE(file.write(0, as_bytes("head page")));
  ASSERT_TRUE(file.write(0, as_bytes("HEAD")));
  EXPECT_EQ(text_of(file), "HEAD page");
  ASSERT_TRUE(file.write(9, as_bytes(" more")));
  EXPECT_EQ(file.size().value(), 14U);
  ASSERT_TRUE(file.write(14, as_bytes(" cut")));
  ASSERT_TRUE(file.truncate(4));
  EXPECT_EQ(text_of(file), "HEAD");
}

TEST_F(Gathering, NoMoreThanItsLimitWaits) {
  ASSERT_TRUE(file.write(0, as_bytes(std::string(max_gathered_bytes, 'x'))));
  ASSERT_TRUE(file.write(max_gathered_bytes, as_bytes("y")));
  EXPECT_EQ(beside->size().value(), max_gathered_bytes);
}

TEST_F(Gathering, AWriteThatFailsFailsTheSyncAndIsNotTriedAgain) {
  ASSERT_TRUE(file.write(0, as_bytes("given up")));
  disk.fail({.call = sim::Call::write, .nth = 1});
  EXPECT_FALSE(file.sync());
  disk.clear_faults();
  const std::string before = text_of(*beside);
  ASSERT_TRUE(file.sync());
  EXPECT_EQ(text_of(*beside), before);
}

}  // namespace
}  // namespace hansa::meta::sqlite::testing
