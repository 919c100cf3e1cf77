#include <gtest/gtest.h>

#include <vector>

#include "base/oci/version.h"

namespace hansa::oci::version_test {
namespace {

TEST(Versions, AreOrderedByPrecedence) {
  const std::vector<std::string_view> ascending = {"0.9",   "1.0.0-2", "1.0.0-10", "1.0.0-rc", "1.0.0-rc.1",
                                                   "1.0.0", "v1.2",    "1.9.0",    "1.10.0",   "2"};
  for (std::size_t i = 1; i < ascending.size(); ++i) {
    EXPECT_TRUE(is_version(ascending[i]) && compare_versions(ascending[i - 1], ascending[i]) < 0) << ascending[i];
  }
  for (const char* other : {"latest", "v", "1.2.3.4", "1.2-", "1.x", "1-a_b"}) EXPECT_FALSE(is_version(other)) << other;
}

TEST(Versions, BuildMetadataFollowsAnUnderscoreAndHasNoPrecedence) {
  const std::vector<std::string_view> ascending = {"1.2.0",  "1.9.0_up9-x",   "1.10.0-rc.1_z", "1.10.0-rc.2",
                                                   "1.10.0", "1.10.0_up1.10", "v1.10.1_0"};
  for (std::size_t i = 1; i < ascending.size(); ++i) {
    EXPECT_TRUE(is_version(ascending[i]) && compare_versions(ascending[i - 1], ascending[i]) < 0) << ascending[i];
  }
  for (const char* other : {"1.2.3_", "1.2.3_a_b", "1.2.3_a..b", "1.2.3-_a", "20240105_1200", "_1.2.3"})
    EXPECT_FALSE(is_version(other)) << other;
}

}  // namespace

}  // namespace hansa::oci::version_test
