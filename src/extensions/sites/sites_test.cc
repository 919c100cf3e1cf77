#include <gtest/gtest.h>

#include "extensions/sites/copy/backlog.h"
#include "extensions/sites/state/grants.h"
#include "extensions/sites/state/roles.h"

namespace hansa::sites::sites_test {
namespace {

Item tag(const std::string& name, const char* digest) {
  return {"tag/app:" + name, digest != nullptr ? Json{{"digest", digest}} : Json()};
}

TEST(Backlog, BeyondItsLimitItKeepsRemovalsAndClaimsNoCopyUntilAScan) {
  Backlog backlog(2);
  backlog.reach({.revision = 1});
  for (const char* name : {"a", "b", "c"}) backlog.add(tag(name, "1"));
  backlog.add(tag("d", nullptr));
  backlog.reach({.revision = 2});
  EXPECT_EQ(backlog.size(), 3U);
  EXPECT_FALSE(backlog.needs_scan());
  for (const auto& [lane, changes] : backlog.due({}, {})) {
    for (const Change& change : changes) backlog.finish(change, {}, {});
  }
  EXPECT_EQ(backlog.copied().point.revision, 1U);
  EXPECT_TRUE(backlog.needs_scan());
}

TEST(Backlog, ABusyTagAdvancesTheCopyAndADeleteEndsItsTransfer) {
  Backlog backlog;
  backlog.add(tag("a", "1"));
  backlog.reach({.revision = 1});
  const Change first = backlog.due({}, {})["app"].at(0);
  backlog.add(tag("a", "2"));
  backlog.reach({.revision = 2});
  EXPECT_EQ(backlog.copied().number, 0U);
  backlog.finish(first, {}, {});
  EXPECT_EQ(backlog.copied().point.revision, 1U);
  backlog.add(tag("a", nullptr));
  EXPECT_TRUE(*first.is_outdated);
}

TEST(Grants, AChangeThatGrantsAndRevokesIsSplit) {
  const Json before = parse_json(R"({"created": 1, "visibility": "internal",
      "members": [{"name": "ann", "role": "owner"}, {"name": "eve"}]})");
  Json after = parse_json(R"({"created": 1, "visibility": "public",
      "members": [{"name": "ann", "role": "reader"}, {"name": "bob"}]})");
  EXPECT_EQ(without_new_grants(Shared::name_space, before, after),
            parse_json(R"({"created": 1, "visibility": "internal", "members": [{"name": "ann", "role": "reader"}]})"));
  EXPECT_TRUE(revokes(Shared::name_space, before, after));
  after["members"] = before["members"];
  EXPECT_FALSE(revokes(Shared::name_space, before, after));
  after["created"] = 2;
  EXPECT_EQ(without_new_grants(Shared::name_space, before, after),
            parse_json(R"({"created": 1, "visibility": "private", "members": []})"));
  EXPECT_TRUE(without_new_grants(Shared::robot, before, after).is_null());
}

TEST(Grants, ARobotKeepsOnlyTheScopesOfBothValues) {
  const auto robot = [](const std::string& fields) { return parse_json(R"({"created": 1)" + fields + "}"); };
  const Json wide = robot("");
  const Json narrow = robot(R"(, "scopes": ["a"])");
  EXPECT_EQ(without_new_grants(Shared::robot, narrow, wide), narrow);
  EXPECT_EQ(without_new_grants(Shared::robot, narrow, robot(R"(, "scopes": ["a", "b"])")), narrow);
  EXPECT_TRUE(json_flag(without_new_grants(Shared::robot, narrow, robot(R"(, "scopes": ["b"])")), "disabled"));
  EXPECT_TRUE(revokes(Shared::robot, wide, narrow));
  EXPECT_FALSE(revokes(Shared::robot, narrow, wide));
}

// Returns what `name` stores while east is the primary of west in epoch 1.
Pairing paired(const std::string& name) {
  Pairing pairing;
  pairing.group = {{}, "group", name, 1, {{.name = "east", .public_key = "e"}, {.name = "west", .public_key = "w"}}};
  pairing.self.role = name == "east" ? Role::primary : Role::standby;
  pairing.self.term = {1, "east", "first"};
  return pairing;
}

Pairing promoted_west() {
  Pairing west = paired("west");
  force_promotion(west, "second", 1);
  return west;
}

TEST(Fence, OnlyAPairedSiteFencesByItsEpoch) {
  Pairing east = paired("east");
  EXPECT_TRUE(fenced_by(state_of(promoted_west(), 0), east));
  east.group.members.pop_back();
  EXPECT_FALSE(fenced_by(state_of(promoted_west(), 0), east));
}

TEST(Fence, ARemovalInALowerEpochOrOfAnEarlierKeyIsIgnored) {
  const Pairing east = paired("east");
  const SiteState notice = notice_of_removal(east, *east.find("west"));
  EXPECT_TRUE(fenced_by(notice, paired("west")));
  EXPECT_FALSE(fenced_by(notice, promoted_west()));
  EXPECT_FALSE(fenced_by(notice_of_removal(east, {.name = "west", .public_key = "earlier"}), paired("west")));
}

TEST(Fence, ANodeThatHasMissedTheEndOfAPlannedSwitchKeepsServing) {
  Pairing east = paired("east");
  east.self.switch_id = "second";
  EXPECT_FALSE(fenced_by(state_of(promoted_west(), 0), east));
}

}  // namespace
}  // namespace hansa::sites::sites_test
