// Tests the mode of a registry, and what the read-only switch does to commits.
#include "catalog/mode.h"

#include <gtest/gtest.h>

#include "catalog/plan/read_only.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::mode_test {
namespace {

class RegistryMode : public ::testing::Test, public testing::Fixture {
 protected:
  RegistryMode() {
    link("app", "layer");
    put("app", "image", testing::image({"layer"}), {"v1"});
  }
  void set_read_only(const std::optional<std::string>& reason) {
    must([&](const Planning& planning) { return plan_read_only(planning, reason); });
  }
  Mode current() { return catalog->mode().current().value(); }
};

TEST_F(RegistryMode, ReadOnlyRefusesPushesAndDeletesUntilItIsTurnedOff) {
  link("app", "unused");
  const std::vector<Planner> changes = {
      putting("app", "image", testing::image({"layer"}), {"v2"}), putting("app", "untagged", testing::image({"layer"})),
      deleting_blob("app", "unused"), deleting_tag("app", "v1"), deleting_manifest("app", "image")};
  set_read_only("moving");
  for (const Planner& change : changes) EXPECT_EQ(refusal(change), ErrorCode::denied);
  set_read_only(std::nullopt);
  for (const Planner& change : changes) must(change);
}

TEST_F(RegistryMode, APushThatWasPlannedBeforeTheSwitchCannotApplyAfterIt) {
  const Change change{.planner = putting("app", "image", testing::image({"layer"}), {"v2"})};
  const auto planned = catalog->read([&](Snapshot& before) { return plan_change({before, "late"}, change); });
  set_read_only("moving");
  EXPECT_TRUE(conflicts(planned.value().plan));
}

TEST_F(RegistryMode, APullRenewsAnUntaggedImageWhileReadOnly) {
  must(deleting_tag("app", "v1"));
  set_read_only("moving");
  tick(renew_age + 1);
  const auto done = submit([](const Planning& planning) {
    return plan_renew_manifest(planning, testing::name("app"), testing::digest("image"));
  });
  EXPECT_TRUE(done.value().changed);
}

TEST_F(RegistryMode, TheCurrentModeFollowsTheSwitchTheConfirmationAndTheFence) {
  catalog->mode().set_role_reader([](Snapshot&) -> Result<Mode> { return Mode{.role = SiteRole::unconfirmed}; });
  EXPECT_EQ(current().role, SiteRole::unconfirmed);
  catalog->mode().set_confirmed(true);
  EXPECT_EQ(current().role, SiteRole::primary);
  catalog->mode().set_fence("another site was promoted");
  EXPECT_EQ(current().role, SiteRole::fenced);
  set_read_only("moving");
  EXPECT_EQ(current().read_only_reason, "moving");
}

TEST(ModeRefusal, IsTemporaryOnlyIfWaitingCanHelp) {
  EXPECT_EQ(refusal_in({SiteRole::switching}, modes::writable).code, ErrorCode::unavailable);
  EXPECT_EQ(refusal_in({SiteRole::joining}, modes::serving).code, ErrorCode::unavailable);
  EXPECT_EQ(refusal_in({SiteRole::joining}, modes::writable).code, ErrorCode::denied);
  EXPECT_EQ(refusal_in({SiteRole::unconfirmed, true}, modes::writable).code, ErrorCode::denied);
}

}  // namespace
}  // namespace hansa::catalog::mode_test
