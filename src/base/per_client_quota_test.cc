#include "base/per_client_quota.h"

#include <gtest/gtest.h>

namespace hansa::per_client_quota_test {
namespace {

TEST(PerClientQuota, LimitsEachClientSeparately) {
  PerClientQuota quota(2);
  EXPECT_TRUE(quota.take("a"));
  EXPECT_TRUE(quota.take("a"));
  EXPECT_FALSE(quota.take("a"));
  EXPECT_EQ(quota.usage("a"), 2U);
  EXPECT_TRUE(quota.take("b"));
  quota.release("a");
  EXPECT_TRUE(quota.take("a"));
  EXPECT_FALSE(quota.take("a"));
}

TEST(PerClientQuota, MultiUnitTakeIsAllOrNothing) {
  PerClientQuota quota(10);
  EXPECT_TRUE(quota.take("a", 7));
  EXPECT_FALSE(quota.take("a", 4));
  EXPECT_EQ(quota.usage("a"), 7U);
  EXPECT_TRUE(quota.take("a", 3));
  EXPECT_FALSE(quota.take("b", 11));
  EXPECT_EQ(quota.client_count(), 1U);
  quota.release("a", 9);
  EXPECT_EQ(quota.usage("a"), 1U);
  quota.release("a", 1);
  EXPECT_EQ(quota.client_count(), 0U);
}

TEST(PerClientQuota, ForgetsClientsWithoutUsage) {
  PerClientQuota quota(1);
  for (int i = 0; i < 1000; ++i) {
    const std::string client = std::to_string(i);
    EXPECT_TRUE(quota.take(client));
    EXPECT_FALSE(quota.take(client));
    quota.release(client);
  }
  EXPECT_EQ(quota.client_count(), 0U);
}

TEST(PerClientQuota, AddMayExceedLimit) {
  PerClientQuota quota(1);
  quota.add("a");
  quota.add("a");
  EXPECT_EQ(quota.usage("a"), 2U);
  EXPECT_FALSE(quota.take("a"));
  quota.release("a");
  EXPECT_FALSE(quota.take("a"));
  quota.release("a");
  EXPECT_TRUE(quota.take("a"));
}

TEST(PerClientQuota, FewClientsCannotExhaustTotal) {
  constexpr std::size_t total = 1000;
  PerClientQuota quota(default_client_quota(total), total);
  std::size_t taken = 0;
  for (const char* greedy : {"a", "b", "c", "d"}) {
    while (quota.take(greedy)) ++taken;
  }
  EXPECT_EQ(taken, 997U);
  EXPECT_TRUE(quota.take("newcomer"));
  // Released units become available to clients that are below their quota.
  quota.release("a", 700);
  EXPECT_TRUE(quota.take("newcomer", 500));
}

TEST(PerClientQuota, LimitAboveDefaultAllowsUsingEverything) {
  PerClientQuota quota(1000, 1000);
  EXPECT_TRUE(quota.take("a", 999));
  EXPECT_TRUE(quota.take("b"));
  EXPECT_FALSE(quota.take("a"));
}

TEST(PerClientQuota, LastUnitGoesToClientWithoutUsage) {
  PerClientQuota quota(3, 4);
  EXPECT_TRUE(quota.take("a", 3));
  EXPECT_TRUE(quota.take("b"));
  EXPECT_FALSE(quota.take("b"));
  EXPECT_FALSE(quota.take("c"));
  quota.release("a");
  EXPECT_TRUE(quota.take("c"));
}

TEST(PerClientQuota, ZeroLimitDisablesTracking) {
  PerClientQuota quota(0);
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE(quota.take("a"));
  EXPECT_EQ(quota.client_count(), 0U);
  quota.release("a");
}

TEST(PerClientQuota, UnknownClientIsNotLimited) {
  PerClientQuota quota(1);
  EXPECT_TRUE(quota.take(""));
  EXPECT_TRUE(quota.take(""));
  quota.release("");
  EXPECT_EQ(quota.client_count(), 0U);
}

TEST(PerClientQuota, DefaultQuotaIsThreeQuarters) {
  EXPECT_EQ(default_client_quota(20'000), 15'000U);
  EXPECT_EQ(default_client_quota(4), 3U);
  EXPECT_EQ(default_client_quota(1), 1U);
  EXPECT_EQ(default_client_quota(0), 1U);
}

}  // namespace
}  // namespace hansa::per_client_quota_test
