#include "base/resource_budget.h"

#include <gtest/gtest.h>

namespace hansa::resource_budget_test {
namespace {

TEST(ResourceBudget, ReservationIsReleasedWithItsHandle) {
  ResourceBudget budget("tests", 10);
  auto reservation = budget.reserve(8);
  ASSERT_TRUE(reservation);
  EXPECT_EQ(budget.reserve(3).error().code, ErrorCode::too_many);
  EXPECT_EQ(budget.reserve(1, 2).error().code, ErrorCode::too_many) << "too little would remain";
  EXPECT_FALSE(budget.reserve(UINT64_MAX, 2)) << "the sum must not overflow";
  EXPECT_TRUE(budget.reserve(2));
  reservation->reset();
  EXPECT_TRUE(budget.reserve(10));
}

TEST(ResourceBudget, LimitsEachClientSeparately) {
  ResourceBudget budget("tests", ResourceBudget::no_total_limit, PerClientQuota(10));
  auto text = counted_text(*budget.reserve(10, 0, "a"), "text");
  EXPECT_FALSE(budget.reserve(1, 0, "a"));
  EXPECT_TRUE(budget.reserve(10, 0, "b"));
  text.reset();
  EXPECT_TRUE(budget.reserve(10, 0, "a"));
}

}  // namespace
}  // namespace hansa::resource_budget_test
