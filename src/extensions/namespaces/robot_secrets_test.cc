#include "extensions/namespaces/robot_secrets.h"

#include <gtest/gtest.h>

namespace hansa::namespaces::robot_secrets_test {
namespace {

constexpr std::int64_t day = 86'400'000;

TEST(OldSecrets, OneThatEndsSoonIsInUseUntilItIsIdleAndTheCurrentOneHasBeenUsed) {
  accounts::RobotRecord robot;
  robot.secret_id = "new";
  robot.old_secrets = {{.id = "old", .hash = "", .expires_ms = 30 * day}};
  const SecretUses only_old{{use_key("old"), 20 * day}};
  const SecretUses both{{use_key("old"), 20 * day}, {use_key("new"), 20 * day}};
  EXPECT_EQ(end_of_used_old_secret(robot, {}, 20 * day), std::nullopt);
  EXPECT_EQ(end_of_used_old_secret(robot, {{use_key("old"), day}}, day), std::nullopt);
  EXPECT_EQ(end_of_used_old_secret(robot, both, 20 * day + day / 2), 30 * day);
  EXPECT_EQ(end_of_used_old_secret(robot, both, 22 * day), std::nullopt);
  EXPECT_EQ(end_of_used_old_secret(robot, only_old, 22 * day), 30 * day);
  EXPECT_EQ(end_of_used_old_secret(robot, only_old, 30 * day), std::nullopt);
}

}  // namespace
}  // namespace hansa::namespaces::robot_secrets_test
