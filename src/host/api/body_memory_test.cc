// Tests the total and per-client limits of BodyMemory.
#include "host/api/body.h"

#include <gtest/gtest.h>

#include <optional>

namespace hansa::api::body_memory_test {
namespace {

TEST(BodyMemory, EnforcesTotalAndPerClientLimits) {
  BodyMemory memory(1000);
  std::optional<BodyMemory::Reservation> first(std::in_place, memory, "a");
  BodyMemory::Reservation second(memory, "a");
  BodyMemory::Reservation other(memory, "b");
  EXPECT_TRUE(first->grow_to(400));
  EXPECT_TRUE(first->grow_to(100)) << "a smaller size always succeeds";
  EXPECT_TRUE(second.grow_to(350));
  const auto refused = second.grow_to(351);
  ASSERT_FALSE(refused) << "one client gets at most three quarters";
  EXPECT_EQ(refused.error().code, ErrorCode::too_many);
  EXPECT_TRUE(other.grow_to(188)) << "the next client gets three quarters of the rest";
  EXPECT_FALSE(other.grow_to(189));
  first.reset();
  EXPECT_TRUE(other.grow_to(488)) << "released memory is available again";
  EXPECT_TRUE(second.grow_to(384));
  EXPECT_FALSE(second.grow_to(385));
}

}  // namespace
}  // namespace hansa::api::body_memory_test
