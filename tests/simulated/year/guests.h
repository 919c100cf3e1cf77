// A robot of the namespace `guest` reads a team's images, while the team changes its visibility and its members, and
// while the robot and its namespace are replaced. The periods have no common divisor, so the year has many orders.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "extensions/namespaces/directory.h"
#include "extensions/namespaces/removal.h"
#include "extensions/namespaces/robot_secrets.h"
#include "host/node/testing/fixture.h"
#include "registry/auth/admission.h"

namespace hansa::year {

class Guests {
 public:
  Guests(node::testing::Fixture& fixture, std::string team) : fixture_(fixture), team_(std::move(team)) {}

  // REQUIRES: the days are consecutive from 0, and the team's repository `app` has the blob "base".
  void play(int day) {
    using enum namespaces::RobotEdit::Kind;
    if (day % 17 == 0) {
      if (day > 0) {
        ASSERT_TRUE(fixture_.run(namespaces::remove_namespace(catalog_, nullptr, {"guest", "", {}})));
      }
      apply({.kind = namespaces::Edit::Kind::create, .name = "guest"});
      change_robot(create);
    } else if (day % 11 == 0) {
      change_robot(remove);
      change_robot(create);
    } else if (day % 2 == 0) {
      change_robot(rotate);
    }
    if (day % 7 == 1 || day % 7 == 6) set_membership(day % 7 == 1);
    const auto visibility = static_cast<auth::Visibility>(day % 3);
    apply({.name = team_, .visibility = visibility});

    const auth::Identity named = namespaces::login_of(robot_).identity;
    const auth::Login robot = fixture_.run(logins_.resolve(named)).value().value();
    EXPECT_EQ(reads(robot), is_member_ || visibility != auth::Visibility::members);
    EXPECT_EQ(reads({.identity = {.user = "stranger", .groups = {}}}), visibility != auth::Visibility::members);
    EXPECT_EQ(reads({}), visibility == auth::Visibility::everyone);
    check_use(robot);
  }

 private:
  namespaces::Outcome apply(const namespaces::Edit& edit) {
    namespaces::Outcome outcome;
    EXPECT_TRUE(fixture_.run(catalog_.submit([&](const catalog::Planning& planning) {
      return namespaces::plan_edit(planning, edit, {.author = {}, .is_admin = true}, outcome);
    })));
    return outcome;
  }

  void change_robot(namespaces::RobotEdit::Kind kind) {
    const namespaces::RobotEdit edit{
        .kind = kind, .name = "ci", .role = "writer", .secret = namespaces::make_robot_secret(fixture_.random)};
    robot_ = apply({.name = "guest", .robots = {edit}}).robots.at(0).record;
    if (kind != namespaces::RobotEdit::Kind::rotate) is_member_ = false;
  }

  void set_membership(bool wanted) {
    const namespaces::Member member{false, "robot/guest/ci", "robot", namespaces::subject_of(robot_), "reader"};
    namespaces::Edit edit{.name = team_, .removes_other_members = true};
    if (wanted) edit.members.push_back({.member = member, .resolved = member});
    apply(edit);
    is_member_ = wanted;
  }

  bool reads(const auth::Login& login) {
    const auth::TablePtr table = fixture_.run(directory_.current(std::nullopt)).value().table;
    const auth::Access access = auth::admit({}, {}, login, table).access;
    const oci::RepositoryName repository = node::testing::name(team_ + "/app");
    EXPECT_FALSE(access.may_push(repository));
    return fixture_.run(fixture_.registry().head_blob(access, repository, node::testing::digest("base"))).has_value();
  }

  void check_use(const auth::Login& robot) {
    const std::int64_t now_ms = io::unix_ms(catalog_.wall_time());
    const namespaces::RobotUses::Times expected = {{robot.subject, now_ms},
                                                   {namespaces::use_key(robot.identity.credential), now_ms}};
    usage_.note(robot);
    ASSERT_TRUE(fixture_.run(usage_.flush()));
    auto view = catalog_.snapshot().value();
    EXPECT_EQ(usage_.last_uses(view, "guest").value(), expected) << "the times of former robots must not pile up";
  }

  node::testing::Fixture& fixture_;
  const std::string team_;
  catalog::Catalog& catalog_ = fixture_.node->catalog();
  registry::RecordReader reader_{catalog_, std::nullopt};
  namespaces::RobotUsage usage_{catalog_};
  namespaces::RobotLogin logins_{reader_, usage_, fixture_.clock, auth::Audit()};
  namespaces::Directory directory_{catalog_, reader_, logins_, fixture_.log};
  accounts::RobotRecord robot_;
  bool is_member_ = false;
};

}  // namespace hansa::year
