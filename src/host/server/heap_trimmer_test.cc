#include "host/server/heap_trimmer.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace hansa::server::heap_trimmer_test {
namespace {

std::size_t resident_bytes() {
  std::size_t total_pages = 0;
  std::size_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  return resident_pages * static_cast<std::size_t>(::getpagesize());
}

TEST(HeapTrimmer, ReturnsFreePagesBetweenLiveAllocationsOncePerInterval) {
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
  GTEST_SKIP() << "a sanitizer replaces the heap";
#endif
  constexpr std::size_t block = 64 * KiB;
  std::vector<std::string> blocks(1024, std::string(block, 'x'));
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    if (i % 16 != 15) std::string().swap(blocks[i]);
  }
  const std::size_t before = resident_bytes();
  const io::MonotonicTime start{};
  HeapTrimmer trimmer(start);

  trimmer.trim_if_due(start + heap_trim_interval / 2);
  EXPECT_GT(resident_bytes(), before - 8 * MiB);
  trimmer.trim_if_due(start + heap_trim_interval);
  EXPECT_LT(resident_bytes(), before - 48 * MiB);
}

}  // namespace
}  // namespace hansa::server::heap_trimmer_test
