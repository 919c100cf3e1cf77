#include "extensions/namespaces/plans.h"

#include <gtest/gtest.h>

#include <string>
#include <type_traits>

#include "catalog/plan/record_writes.h"
#include "catalog/testing/fixture.h"
#include "extensions/accounts/times.h"
#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/pending_members.h"
#include "extensions/namespaces/removal.h"
#include "extensions/namespaces/requests.h"
#include "extensions/namespaces/robot_plans.h"

namespace hansa::namespaces::plans_test {
namespace {

static_assert(!std::is_default_constructible_v<Caller>);

class NamespacePlans : public ::testing::Test {
 protected:
  NamespacePlans() {
    EXPECT_EQ(apply(R"("members": [{"user": "ann", "role": "owner"}], "robots": [{"name": "ci", "role": "writer"}])"),
              "changed");
    editor.is_admin = false;
  }

  // Returns "changed", "unchanged", or the field that is refused.
  std::string submit(Edit edit) {
    edit.name = "team";
    for (MemberEdit& member : edit.members) member.resolved = member.member;
    for (RobotEdit& robot : edit.robots) robot.secret = make_robot_secret(store.random);
    const auto done = store.submit([&](const catalog::Planning& now) { return plan_edit(now, edit, editor, outcome); });
    if (!done) return field_of(done.error());
    return done->changed ? "changed" : "unchanged";
  }
  std::string apply(const std::string& fields, bool confirm = false) {
    Json body = parse_json(R"({"namespaces": [{"name": "team", )" + fields + "}]}");
    body["confirm"] = confirm;
    requests::NamespaceApplication request;
    EXPECT_TRUE(decode_request(body, request));
    const auto parsed = parse_application(request);
    return parsed ? submit(parsed->edits[0]) : parsed.error().message;
  }
  std::string change_ci(RobotEdit robot) {
    robot.name = "ci";
    return submit({.robots = {robot}});
  }
  Result<void> remove_team(const std::string& version = "") {
    return sim::run(store.world, store.executor,
                    remove_namespace(*store.catalog, nullptr, {.name = "team", .version = version, .author = {}}));
  }

  catalog::testing::Fixture store;
  Editor editor{.author = {}, .is_admin = true};
  Outcome outcome;
  const std::int64_t soon_ms = (io::unix_ms(store.clock.wall()) / 1000 + 3600) * 1000;
};

TEST_F(NamespacePlans, LosingTheLastOwnerNeedsAConfirmation) {
  const Member ann = outcome.record.members.at(0);
  EXPECT_EQ(submit({.removed_member = MemberEdit{.member = ann}}), "confirm");
  EXPECT_EQ(apply(R"("description": "no members")"), "confirm");
  EXPECT_EQ(apply(R"("members": [{"user": "ann", "role": "writer"}])"), "confirm");
  EXPECT_EQ(apply(R"("members": [{"group": "leads", "role": "owner"}])"), "changed");
  EXPECT_EQ(apply(R"("members": [])", true), "changed");
  EXPECT_TRUE(outcome.removes_last_owner);
  EXPECT_EQ(apply(R"("description": "still no members")"), "changed");
}

TEST_F(NamespacePlans, AStaleOrSuspendedOwnerDoesNotCount) {
  editor.is_stale = [](catalog::Snapshot&, const Member& member) { return Result<bool>(member.name == "gone"); };
  EXPECT_EQ(apply(R"("members": [{"user": "gone", "role": "owner"}])"), "confirm");
  EXPECT_EQ(apply(R"("members": [{"user": "bob", "role": "owner", "suspended": true}])"), "confirm");
}

TEST_F(NamespacePlans, AnEntryOfAPrintedListChangesOnlyItsOwnFields) {
  EXPECT_EQ(apply(R"("role": "owner", "visibility": "private", "description": "", "space": {})"), "unchanged");
  EXPECT_EQ(apply(R"("role": "owner", "description": "new")"), "changed");
  EXPECT_EQ(outcome.record.members.size(), 1U);
}

TEST_F(NamespacePlans, APrintedNamespaceKeepsWhatARestoreSuspended) {
  Namespace record = outcome.record;
  record.suspended_visibility = auth::Visibility::everyone;
  record.members.at(0).suspended = true;
  store.must([&](const catalog::Planning& now) -> Result<catalog::Plan> {
    return catalog::plan_replace(now, keys::name_space("team"), now.view.mod_of(keys::name_space("team")).value(),
                                 record);
  });
  EXPECT_EQ(apply(R"("publicSuspended": true, "members": [{"user": "ann", "role": "owner", "suspended": true}])"),
            "unchanged");
  EXPECT_EQ(apply(R"("members": [{"user": "ann", "role": "owner"}])"), "changed");
  EXPECT_EQ(outcome.record.suspended_visibility, auth::Visibility::members);
  EXPECT_FALSE(outcome.record.members.at(0).suspended);
}

TEST_F(NamespacePlans, OnlyAnAdministratorSetsTheQuotaUndercutsTheHistoryOrPublishesAMirror) {
  editor.minimum_time = std::chrono::days(3);
  Edit quota;
  quota.quota.emplace(parse_json(R"({"maxBytes": 5})"));
  for (const bool is_admin : {false, true}) {
    editor.is_admin = is_admin;
    EXPECT_EQ(submit(quota), is_admin ? "changed" : "quota");
    EXPECT_EQ(submit({.keep_content_for = std::chrono::days(2)}), is_admin ? "changed" : "history.keepContentFor");
    EXPECT_EQ(submit({.visibility = auth::Visibility::everyone}), is_admin ? "changed" : "visibility");
  }
}

TEST_F(NamespacePlans, ALoginThatExpiresObtainsNoRobotThatOutlivesIt) {
  editor.latest_expiry_ms = soon_ms;
  EXPECT_EQ(change_ci({.kind = RobotEdit::Kind::rotate}), "expiresAt");
  EXPECT_EQ(change_ci({.disabled = true}), "changed");
  EXPECT_EQ(change_ci({.disabled = false}), "expiresAt");
  EXPECT_EQ(change_ci({.expires_ms = soon_ms, .disabled = false}), "changed");
  EXPECT_EQ(change_ci({.kind = RobotEdit::Kind::rotate}), "changed");
  EXPECT_EQ(change_ci({.expires_ms = 0}), "expiresAt");
}

TEST_F(NamespacePlans, AFileKeepsTheSecretTheExpiryAndTheDisablingOfARobot) {
  EXPECT_EQ(change_ci({.expires_ms = soon_ms + 250, .disabled = true}), "changed");
  const std::string robot =
      R"({"name": "ci", "role": "writer", "expiresAt": ")" + accounts::format_time(soon_ms + 250) + "\"}";
  EXPECT_EQ(apply(R"("members": [{"user": "ann", "role": "owner"}], "robots": [)" + robot + "]"), "unchanged");
}

TEST_F(NamespacePlans, AFileCannotBringBackOneOfTheLastSecretsOfARobot) {
  const auto declare = [this](std::size_t number) {
    return change_ci({.kind = RobotEdit::Kind::declare, .secret_hash = hash_of_robot_secret(std::to_string(number))});
  };
  for (std::size_t i = 0; i <= max_replaced_secrets + 1; ++i) EXPECT_EQ(declare(i), "changed");
  EXPECT_EQ(declare(1), "unchanged");
  EXPECT_EQ(outcome.kept.size(), 1U);
  EXPECT_EQ(declare(0), "changed");
}

TEST(FormerMembers, OnlyTheOldestIsForgottenBeyondTheLimit) {
  const auto user = [](std::size_t number) {
    return Member{.name = std::to_string(number), .source = "local", .subject = "id", .role = "reader"};
  };
  Namespace record;
  for (std::size_t i = 0; i <= max_former_members; ++i) remember_former_member(record, user(i));
  EXPECT_FALSE(was_member(record, user(0)));
  EXPECT_TRUE(was_member(record, user(1)));
}

TEST_F(NamespacePlans, OnlyTheLastSecretsOfDeletedRobotsAreRemembered) {
  const auto declare = [&](std::size_t secret) {
    change_ci({.kind = RobotEdit::Kind::remove});
    change_ci({.kind = RobotEdit::Kind::declare,
               .role = "reader",
               .secret_hash = hash_of_robot_secret(std::to_string(secret))});
    return outcome.kept.empty();
  };
  for (std::size_t i = 0; i <= max_deleted_secrets; ++i) ASSERT_TRUE(declare(i));
  EXPECT_FALSE(declare(1));
  EXPECT_TRUE(declare(0));
}

TEST_F(NamespacePlans, ARobotBeyondTheLimitIsRefused) {
  for (std::size_t i = 1; i <= max_robots; ++i) {
    const RobotEdit robot{.kind = RobotEdit::Kind::create, .name = std::to_string(i), .role = "reader"};
    EXPECT_EQ(submit({.robots = {robot}}), i < max_robots ? "changed" : "name");
  }
}

TEST_F(NamespacePlans, OnlyAnEmptyNamespaceIsRemovedAndItsBlobsAndRobotsGoWithIt) {
  store.link("team/app", "layer");
  store.put("team/app", "image", catalog::testing::image({"layer"}));
  EXPECT_EQ(remove_team().error().code, ErrorCode::wrong_state);
  store.must(store.deleting_manifest("team/app", "image"));
  EXPECT_EQ(remove_team("outdated").error().code, ErrorCode::wrong_state);
  ASSERT_TRUE(remove_team());
  auto view = store.now();
  EXPECT_FALSE(require_namespace(view, "team"));
  EXPECT_TRUE(robots_in(view, "team").value().empty());
  EXPECT_TRUE(repositories_in(view, "team", "", 1).value().empty());
}

}  // namespace
}  // namespace hansa::namespaces::plans_test
