// Tests retention scans on a catalog whose GC ticks are one day long.
#include "registry/maintenance/retention/retention_scan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::maintenance {
namespace {

using catalog::testing::image;
using catalog::testing::name;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RetentionScanTest : public ::testing::Test {
 protected:
  void days(int count) {
    for (int i = 0; i < count; ++i) {
      fixture.must([this](const catalog::Planning& planning) {
        return plan_tick(planning, fixture.catalog->newest_tick(), std::chrono::hours(24));
      });
    }
  }
  std::vector<std::string> expiring(const KeepRules& rules) {
    RetentionPolicy policy;
    policy.keep_tags.push_back(rules);
    const auto found = expiring_tags(*fixture.catalog, name("app"), policy, std::chrono::hours(1));
    EXPECT_TRUE(found) << describe(found.error());
    std::vector<std::string> tags;
    for (const Expiring& one : found.value()) tags.push_back(one.tag.tag.text());
    return tags;
  }
  catalog::testing::Fixture fixture;
};

// A migration from another registry brings tags that are pulled daily, but no pull counts.
TEST_F(RetentionScanTest, UnpulledTagsOfNewRepositoryAreKept) {
  for (const char* tag : {"v1", "v2", "v3"}) fixture.put("app", tag, image({}), {tag});
  KeepRules one;
  one.most_recently_pulled = 1;
  days(20);
  EXPECT_THAT(expiring(one), IsEmpty());
  days(20);
  EXPECT_THAT(expiring(one), ElementsAre("v1", "v2")) << "the warm-up period is over";
}

// The scan would find no candidates, but any manifest could become removable before the sweep runs.
TEST_F(RetentionScanTest, UntaggedScanFailsWhileReferencesAreNotLoaded) {
  KeepRules one;
  one.most_recently_pushed = 1;
  fixture.put("app", "small", image({}));
  std::vector<std::string> layers;
  for (int i = 0; i < 600; ++i) fixture.link("app", layers.emplace_back("layer " + std::to_string(i)));
  fixture.put("app", "large", image(layers));
  days(2);
  EXPECT_EQ(kept_untagged(*fixture.catalog, name("app"), one, {.ticks = 0})->size(), 1U);
  fixture.close();
  fixture.open(2);
  ASSERT_FALSE(fixture.now().unloaded(10)->empty());
  EXPECT_EQ(kept_untagged(*fixture.catalog, name("app"), one, {.ticks = 0}).error().code, ErrorCode::unavailable);
}

}  // namespace
}  // namespace hansa::maintenance
