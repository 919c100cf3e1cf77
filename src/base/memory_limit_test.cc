#include "base/memory_limit.h"

#include <gtest/gtest.h>

#include <memory>

#include "base/lru.h"

namespace hansa::memory_limit_test {
namespace {

std::uint64_t filled_cache_under(std::optional<std::uint64_t> limit) {
  set_memory_limit(limit);
  LruCache<int, int> cache({.weight = 64});
  set_memory_limit(std::nullopt);
  for (int key = 0; key < 100; ++key) cache.put(key, std::make_shared<int>(key), 1);
  return cache.weight();
}

TEST(MemoryLimit, ShrinksCachesInProportionAndNeverEnlargesThem) {
  EXPECT_EQ(filled_cache_under(std::nullopt), 64U);
  EXPECT_EQ(filled_cache_under(64 * GiB), 64U);
  EXPECT_EQ(filled_cache_under(512 * MiB), 16U);
  EXPECT_EQ(filled_cache_under(MiB), 4U);
}

}  // namespace
}  // namespace hansa::memory_limit_test
