#include "registry/body_cache.h"

#include <gtest/gtest.h>

namespace hansa::registry::body_cache_test {
namespace {

oci::Digest digest(int n) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(std::to_string(n)));
}

TEST(BodyCache, EvictsLeastRecentlyUsed) {
  BodyCache cache(10'000);
  for (int n = 0; n < 100; ++n) {
    cache.insert(digest(n), std::make_shared<const std::string>(1000, 'x'));
    EXPECT_NE(cache.find(digest(0)), nullptr) << "a frequently used entry must stay cached";
  }
  EXPECT_EQ(cache.find(digest(50)), nullptr);
  EXPECT_NE(cache.find(digest(99)), nullptr);
}

TEST(BodyCache, LimitsMemoryOfBodiesInUse) {
  BodyCache cache(MiB);
  std::vector<std::shared_ptr<std::string>> sending;
  for (int n = 0; n < 100; ++n) {
    if (auto body = cache.allocate(4 * MiB, "")) sending.push_back(*std::move(body));
  }
  EXPECT_EQ(sending.size(), max_bytes_in_use / (4 * MiB));
  EXPECT_EQ(cache.allocate(4 * MiB, "").error().code, ErrorCode::too_many);
  EXPECT_TRUE(cache.allocate(1000, "")) << "small bodies have a separate reserve";
  sending.pop_back();
  EXPECT_TRUE(cache.allocate(4 * MiB, ""));
}

TEST(BodyCache, StalledClientLeavesMemoryForOthers) {
  BodyCache cache(MiB);
  std::vector<std::shared_ptr<std::string>> sending;
  while (auto body = cache.allocate(4 * MiB, "client 10.0.0.1")) sending.push_back(*std::move(body));
  EXPECT_TRUE(cache.allocate(4 * MiB, "client 10.0.0.2"));
  sending.pop_back();
  EXPECT_TRUE(cache.allocate(4 * MiB, "client 10.0.0.1"));
}

TEST(BodyCache, CountsCapacityInsteadOfSize) {
  BodyCache cache(100'000);
  std::size_t kept = 0;
  for (int n = 0; n < 100; ++n) {
    std::string body(20'000, 'x');
    body.resize(10);
    cache.insert(digest(n), std::make_shared<const std::string>(std::move(body)));
  }
  for (int n = 0; n < 100; ++n) kept += cache.find(digest(n)) != nullptr ? 1 : 0;
  EXPECT_LE(kept, 5U);
}

}  // namespace
}  // namespace hansa::registry::body_cache_test
