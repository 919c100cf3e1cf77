#include "base/oci/changed_digests.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::oci::changed_digests_test {
namespace {

TEST(ChangedDigests, AnyDigestMayHaveChangedAtFirstAndBeyondTheLimit) {
  ChangedDigests changed;
  const auto take_after_adding = [&changed](std::size_t count) {
    for (std::size_t i = 0; i < count; ++i)
      changed.add(Digest::compute(Algorithm::sha256, as_bytes(std::to_string(i))));
    return changed.take();
  };
  EXPECT_FALSE(take_after_adding(1));
  EXPECT_EQ(take_after_adding(max_changed_digests).value().size(), max_changed_digests);
  EXPECT_FALSE(take_after_adding(max_changed_digests + 1));
  EXPECT_TRUE(take_after_adding(0).value().empty());
}

}  // namespace
}  // namespace hansa::oci::changed_digests_test
