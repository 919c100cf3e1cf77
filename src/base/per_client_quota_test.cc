#include "base/per_client_quota.h"

#include <gtest/gtest.h>

namespace hansa {
namespace {

TEST(PerClientQuota, OneHolderGetsItsShareAndOthersGetTheirs) {
  PerClientQuota shares(2);
  EXPECT_TRUE(shares.take("a"));
  EXPECT_TRUE(shares.take("a"));
  EXPECT_FALSE(shares.take("a"));
  EXPECT_EQ(shares.held_by("a"), 2U);
  EXPECT_TRUE(shares.take("b"));
  shares.give_back("a");
  EXPECT_TRUE(shares.take("a"));
  EXPECT_FALSE(shares.take("a"));
}

TEST(PerClientQuota, SeveralAreTakenAndGivenBackAtOnceOrNotAtAll) {
  PerClientQuota shares(10);
  EXPECT_TRUE(shares.take("a", 7));
  EXPECT_FALSE(shares.take("a", 4));
  EXPECT_EQ(shares.held_by("a"), 7U);
  EXPECT_TRUE(shares.take("a", 3));
  EXPECT_FALSE(shares.take("b", 11));
  EXPECT_EQ(shares.holders(), 1U);
  shares.give_back("a", 9);
  EXPECT_EQ(shares.held_by("a"), 1U);
  shares.give_back("a", 1);
  EXPECT_EQ(shares.holders(), 0U);
}

TEST(PerClientQuota, WhoHasNothingIsForgotten) {
  PerClientQuota shares(1);
  for (int i = 0; i < 1000; ++i) {
    const std::string holder = std::to_string(i);
    EXPECT_TRUE(shares.take(holder));
    EXPECT_FALSE(shares.take(holder));
    shares.give_back(holder);
  }
  EXPECT_EQ(shares.holders(), 0U);
}

TEST(PerClientQuota, WhatIsAddedCountsBeyondTheLimit) {
  PerClientQuota shares(1);
  shares.add("a");
  shares.add("a");
  EXPECT_EQ(shares.held_by("a"), 2U);
  EXPECT_FALSE(shares.take("a"));
  shares.give_back("a");
  EXPECT_FALSE(shares.take("a"));
  shares.give_back("a");
  EXPECT_TRUE(shares.take("a"));
}

TEST(PerClientQuota, AFewCannotTakeAllTogether) {
  constexpr std::size_t total = 1000;
  PerClientQuota shares(share_of_one(total), total);
  std::size_t taken = 0;
  for (const char* greedy : {"a", "b", "c", "d"}) {
    while (shares.take(greedy)) ++taken;
  }
  EXPECT_EQ(taken, 997U);
  EXPECT_TRUE(shares.take("somebody else"));
  // What the others give back is for those who have less than their share of it.
  shares.give_back("a", 700);
  EXPECT_TRUE(shares.take("somebody else", 500));
}

TEST(PerClientQuota, WhoIsGivenMoreThanTheUsualShareMayHaveAll) {
  PerClientQuota shares(1000, 1000);
  EXPECT_TRUE(shares.take("a", 999));
  EXPECT_TRUE(shares.take("b"));
  EXPECT_FALSE(shares.take("a"));
}

TEST(PerClientQuota, TheLastOneIsForWhoeverHasNothing) {
  PerClientQuota shares(3, 4);
  EXPECT_TRUE(shares.take("a", 3));
  EXPECT_TRUE(shares.take("b"));
  EXPECT_FALSE(shares.take("b"));
  EXPECT_FALSE(shares.take("c"));
  shares.give_back("a");
  EXPECT_TRUE(shares.take("c"));
}

TEST(PerClientQuota, ZeroIsNoLimitAndKeepsNothing) {
  PerClientQuota shares(0);
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE(shares.take("a"));
  EXPECT_EQ(shares.holders(), 0U);
  shares.give_back("a");
}

TEST(PerClientQuota, NobodyKnownIsNotLimited) {
  PerClientQuota shares(1);
  EXPECT_TRUE(shares.take(""));
  EXPECT_TRUE(shares.take(""));
  shares.give_back("");
  EXPECT_EQ(shares.holders(), 0U);
}

TEST(PerClientQuota, TheShareOfOneLeavesAQuarterToTheOthers) {
  EXPECT_EQ(share_of_one(20'000), 15'000U);
  EXPECT_EQ(share_of_one(4), 3U);
  EXPECT_EQ(share_of_one(1), 1U);
  EXPECT_EQ(share_of_one(0), 1U);
}

}  // namespace
}  // namespace hansa
