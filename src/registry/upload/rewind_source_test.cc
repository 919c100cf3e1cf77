#include "registry/upload/rewind_source.h"

#include <gtest/gtest.h>

#include "base/io/byte_source.h"
#include "base/io/wait.h"
#include "sim/ports/world.h"

namespace hansa::registry::rewind_source_test {
namespace {

class RewindSourceTest : public ::testing::Test {
 protected:
  // Reads up to `limit` bytes in reads of at most `piece` bytes.
  std::string take(io::ByteSource& source, std::size_t limit, std::size_t piece) {
    std::string out;
    while (out.size() < limit) {
      std::string buffer(std::min(piece, limit - out.size()), '\0');
      const Bytes bytes(reinterpret_cast<std::byte*>(buffer.data()), buffer.size());
      const std::size_t got = sim::run(world, executor, source.read(bytes)).value();
      if (got == 0) break;
      out += buffer.substr(0, got);
    }
    return out;
  }

  sim::World world{{.seed = 1}};
  sim::SimExecutor executor{world, "loop"};
};

TEST_F(RewindSourceTest, ReplaysBufferedBytesAndThenContinues) {
  const std::string text = "0123456789";
  io::MemorySource body(as_bytes(text));
  RewindSource source(body);
  EXPECT_EQ(take(source, 4, 3), "0123");
  ASSERT_TRUE(source.rewind());
  EXPECT_EQ(take(source, 100, 3), text);
  ASSERT_TRUE(source.rewind()) << "rewinding works after the end";
  EXPECT_EQ(take(source, 2, 1), "01");
  ASSERT_TRUE(source.rewind()) << "rewinding works in the middle of a replay";
  EXPECT_EQ(take(source, 100, 7), text);
}

TEST_F(RewindSourceTest, CannotRewindBeyondLimit) {
  const std::string text(rewind_limit + 1000, 'x');
  io::MemorySource body(as_bytes(text));
  RewindSource source(body);
  EXPECT_EQ(take(source, rewind_limit, 1000).size(), rewind_limit);
  ASSERT_TRUE(source.rewind());
  EXPECT_EQ(take(source, rewind_limit + 1, 1000).size(), rewind_limit + 1);
  EXPECT_FALSE(source.rewind());
  EXPECT_EQ(take(source, 10'000, 1000).size(), 999U) << "nothing is lost";
}

}  // namespace
}  // namespace hansa::registry::rewind_source_test
