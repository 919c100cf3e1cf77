#include "base/lru.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::lru_test {
namespace {

TEST(Lru, OnlyUseAndPutChangeTheOrder) {
  Lru<std::string, int> lru;
  for (const int n : {1, 2, 3}) EXPECT_EQ(lru.put(std::to_string(n), n, 10), std::nullopt);
  EXPECT_EQ(*lru.peek("1"), 1);
  EXPECT_EQ(lru.oldest(), 1);
  EXPECT_EQ(*lru.use("1"), 1);
  EXPECT_EQ(lru.put("2", 20, 5), 2);
  EXPECT_EQ(lru.weight(), 25U);
  for (const int expected : {3, 1, 20}) EXPECT_EQ(lru.take_oldest(), expected);
  EXPECT_EQ(lru.weight(), 0U);
  EXPECT_EQ(lru.use("1"), nullptr);
}

TEST(LruCache, EvictsByWeightAndByCount) {
  LruCache<int, int> cache({.weight = 10, .entries = 3});
  for (const int key : {1, 2, 3, 4}) cache.put(key, std::make_shared<int>(key), 2);
  EXPECT_FALSE(cache.find(1));
  EXPECT_TRUE(cache.find(2));
  cache.put(5, std::make_shared<int>(5), 8);
  EXPECT_TRUE(cache.find(2));
  EXPECT_FALSE(cache.find(4));
  EXPECT_EQ(cache.weight(), 10U);
}

// The destructor of each value would deadlock if it ran under the lock.
TEST(LruCache, DestroysValuesWithoutItsLock) {
  LruCache<int, int> cache({.weight = 1});
  int destroyed = 0;
  const auto destroy = [&cache](int* count) { *count += cache.find(0) == nullptr ? 1 : 0; };
  for (const int key : {1, 1, 2}) cache.put(key, std::shared_ptr<int>(&destroyed, destroy), 1);
  cache.drop(2);
  EXPECT_EQ(destroyed, 3);
}

TEST(LruCache, KeepsAnOversizedEntryOnlyOnRequest) {
  for (const bool keep : {false, true}) {
    LruCache<int, int> cache({.weight = 10, .keep_oversized = keep});
    cache.put(1, std::make_shared<int>(1), 1);
    cache.put(2, std::make_shared<int>(2), 11);
    EXPECT_EQ(cache.find(1) == nullptr, keep);
    EXPECT_EQ(cache.find(2) != nullptr, keep);
  }
}

}  // namespace
}  // namespace hansa::lru_test
