#include "extensions/sites/state/entry.h"

#include <gtest/gtest.h>

namespace hansa::sites::entry_test {

const Term east{1, "east", "1-a"};
const Term west{2, "west", "2-b"};

Entry created(const std::string& key, Json value, const Term& term = east, std::vector<Basis> bases = {}) {
  Entry entry;
  entry.key = key;
  return with_change(entry, std::move(value), term, 1000, std::move(bases));
}

Entry edited(const Entry& entry, const Term& term, const Json& fields, std::int64_t now_ms = 2000) {
  Json value = entry.effective();
  value.merge_patch(fields);
  return with_change(entry, value, term, now_ms);
}

Entry merged(const Entry& primary, const Entry& other) {
  return with_revocations(primary, other.revocations);
}

Json members(const std::map<std::string, std::string>& roles) {
  Json list = Json::array();
  for (const auto& [name, role] : roles) list.push_back({{"name", name}, {"source", "local"}, {"role", role}});
  return {{"members", list}};
}

Entry ann() {
  return created("account/local-user/ann", {{"hash", "one"}, {"admin", true}, {"groups", {"dev", "ops"}}});
}

TEST(SharedEntry, UnsentRemovalsAndDemotionsApplyToTheNewPrimarysValue) {
  const Entry base = created("namespace/web", members({{"ann", "owner"}, {"eve", "reader"}}));
  const Entry unsent = edited(base, east, members({{"ann", "writer"}, {"bob", "reader"}}));
  const Entry later = edited(base, west, members({{"ann", "owner"}, {"cy", "reader"}, {"eve", "owner"}}), 9000);
  EXPECT_EQ(merged(later, unsent).effective(), members({{"ann", "writer"}, {"cy", "reader"}}));
}

TEST(SharedEntry, OnlyAGrantThatKnowsARevocationOverridesIt) {
  const Entry base = created("namespace/web", {{"public", true}});
  const Entry unsent = edited(base, east, {{"public", false}});
  const Entry unaware = merged(edited(edited(base, west, {{"public", false}}), west, {{"public", true}}), unsent);
  EXPECT_EQ(unaware.effective()["public"], false);
  EXPECT_EQ(merged(edited(unaware, west, {{"description", "x"}}), unsent).effective()["public"], false);
  EXPECT_EQ(merged(edited(unaware, west, {{"public", true}}), unsent).effective()["public"], true);
}

TEST(SharedEntry, AnUnsentNarrowingLimitsEveryVisibility) {
  const Json everyone = {{"group", true}, {"name", "everyone"}, {"source", "logged-in"}, {"role", "reader"}};
  const Json levels[] = {{{"public", false}, {"members", Json::array()}},
                         {{"public", false}, {"members", Json::array({everyone})}},
                         {{"public", true}, {"members", Json::array()}}};
  for (int before = 0; before < 3; ++before) {
    const Entry base = created("namespace/web", levels[before]);
    for (int unsent = 0; unsent < 3; ++unsent) {
      for (int later = 0; later < 3; ++later) {
        EXPECT_EQ(merged(edited(base, west, levels[later]), edited(base, east, levels[unsent])).effective(),
                  levels[unsent < before ? std::min(unsent, later) : later])
            << before << unsent << later;
      }
    }
  }
  EXPECT_EQ(without_grants(Shared::name_space, levels[1], {"public"}, 1), levels[0]) << "an earlier version sends this";
}

TEST(SharedEntry, AReplacedSecretEndsWithoutItsReplacementArriving) {
  const Json user = merged(ann(), edited(ann(), east, {{"hash", "two"}, {"groups", {"dev", "new"}}})).effective();
  EXPECT_EQ(user["hash"], "!");
  EXPECT_EQ(user["groups"], Json::array({"dev"}));
  EXPECT_EQ(user["admin"], true);
}

TEST(SharedEntry, AnAuthorStaysHoweverOldAndHoweverManyFollow) {
  Entry team = created("namespace/web", members({}));
  std::map<std::string, std::string> roles;
  const auto add_member = [&](const std::string& name, std::int64_t now_ms, Basis basis) {
    roles[name] = "reader";
    team = with_change(team, members(roles), west, now_ms, {std::move(basis)});
  };
  add_member("thief", 2000, basis_in(ann(), {"secret"}));
  for (int day = 1; day <= 100; ++day) {
    add_member(std::to_string(day), day * 86'400'000LL, {.key = std::to_string(day % 50), .seen = {{west.id, day}}});
  }
  EXPECT_EQ(team.grantors.size(), 51U);
  roles.erase("thief");
  const Entry unsent = edited(ann(), east, {{"hash", "two"}});
  EXPECT_EQ(with_revocations(team, consequences(team, unsent)).effective(), members(roles));
  team = with_change(team, members({{"1", "owner"}}), west, 1, {{.key = "promoter"}});
  EXPECT_TRUE(with_change(team, members({}), west, 1).grantors.empty());
}

TEST(SharedEntry, AnEarlierExpiryMerges) {
  const Entry robot = created("account/robot/web/ci", {{"role", "writer"}, {"expires", 0U}});
  EXPECT_EQ(merged(robot, edited(robot, east, {{"expires", 5000U}})).effective()["expires"], 5000);
}

TEST(SharedEntry, MergesCommuteAndCanBeRepeated) {
  const Entry one = edited(ann(), east, {{"admin", false}});
  const Entry other = edited(ann(), west, {{"disabled", true}});
  EXPECT_EQ(entry_json(merged(merged(ann(), one), other)),
            entry_json(merged(merged(merged(ann(), other), one), other)));
}

TEST(SharedEntry, ManyRevocationsStayBoundedAndNoneIsForgotten) {
  const Entry early = edited(ann(), east, {{"admin", false}});
  Entry entry = early;
  for (int i = 0; i < 200; ++i) entry = edited(entry, east, {{"hash", std::to_string(i)}});
  EXPECT_EQ(entry.revocations.size(), max_revocations + 1);
  EXPECT_EQ(merged(ann(), entry).effective()["admin"], false);
  EXPECT_EQ(entry_json(merged(entry, early)), entry_json(entry));
  EXPECT_EQ(merged(entry, edited(entry, east, {{"hash", "next"}})).effective()["groups"].size(), 2U);
  EXPECT_TRUE(descends_from(entry, early));
}

TEST(SharedEntry, ARestoredPrimaryIsNoticedEvenAfterItsNextChange) {
  const Entry copy = edited(ann(), east, {{"admin", false}});
  const Entry fork = edited(ann(), east, {{"hash", "two"}}, 3000);
  EXPECT_TRUE(shows_roll_back(ann(), copy, east));
  EXPECT_TRUE(shows_roll_back(fork, copy, east));
  EXPECT_FALSE(shows_roll_back(copy, ann(), east));
  EXPECT_FALSE(shows_roll_back(ann(), copy, west));
  EXPECT_EQ(merged(fork, copy).effective()["admin"], false);
}

TEST(SharedEntry, AGrantEndsOnlyWithAnAuthorityThatWasAlreadyRevoked) {
  const auto robot_by = [](const Entry& user, const Term& term) {
    return created("account/robot/web/ci", {{"role", "writer"}}, term, {basis_in(user, {"secret"})});
  };
  const Entry unsent = edited(ann(), east, {{"hash", "two"}});
  const Entry robot = robot_by(ann(), west);
  EXPECT_TRUE(with_revocations(robot, consequences(robot, unsent)).effective().is_null());
  EXPECT_TRUE(consequences(robot, edited(ann(), east, {{"admin", false}})).empty());
  EXPECT_TRUE(consequences(robot, edited(ann(), west, {{"hash", "two"}})).empty());
  EXPECT_TRUE(consequences(robot_by(unsent, west), unsent).empty());
  EXPECT_TRUE(consequences(robot_by(ann(), east), edited(ann(), west, {{"hash", "two"}})).empty());
}

TEST(SharedEntry, ARobotEndsWithItsNamespaceInAnyEpoch) {
  const Entry space = created("namespace/web", {{"public", false}});
  const Entry robot = created("account/robot/web/ci", {{"role", "writer"}}, east, {basis_in(space, {whole_record})});
  const Entry removed = with_change(space, nullptr, west, 1);
  EXPECT_TRUE(with_revocations(robot, consequences(robot, removed)).effective().is_null());
}

TEST(SharedEntry, NoSiteCanSendARecordOfAnotherKind) {
  EXPECT_TRUE(parse_entry(entry_json(ann())));
  for (const char* key : {"account/signing-keys", "tag/app:1", "site/group", ""})
    EXPECT_FALSE(parse_entry({{"key", key}}));
}

}  // namespace hansa::sites::entry_test
