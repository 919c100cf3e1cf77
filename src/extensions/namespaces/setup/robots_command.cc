// `hansa robots` manages the robots of namespaces.
#include <fmt/core.h>

#include <string>
#include <utility>

#include "extensions/namespaces/operations.h"
#include "extensions/namespaces/setup/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* robots_help = R"(A robot logs in as robot/NAMESPACE/NAME, with a secret that is shown only once.

Examples:
  hansa robots create team/ci --role writer --expires 90d --registry registry.example.org
  hansa robots update team/ci --scope 'repository:team/app:pull,push' --registry registry.example.org
  hansa robots rotate team/ci --keep-old 7d --expires 90d --registry registry.example.org
  hansa robots revoke-old team/ci --registry registry.example.org
  hansa robots enable team/ci config.json       On a node, this also ends the suspension after a restore)";

// Returns the namespace and the name of a robot that is written as "team/ci" or "robot/team/ci".
Result<requests::OneRobot> robot_names(const Call& call) {
  std::string name = call.text("ROBOT");
  if (!auth::namespace_of_robot(name).empty()) name.erase(0, auth::robot_prefix.size());
  const std::size_t slash = name.find('/');
  if (slash == std::string::npos) return make_error(ErrorCode::invalid, "write the robot as NAMESPACE/NAME");
  return requests::OneRobot{name.substr(0, slash), name.substr(slash + 1)};
}

void warn_if_expiring(const answers::Robot& robot) {
  if (robot.expires_soon) print_line("warning: " + namespaces::expiry_warning(robot.username, robot.expires_at));
  if (robot.used_old_secret_expires_at.empty()) return;
  print_line("warning: " + namespaces::old_secret_warning(robot.username, robot.used_old_secret_expires_at));
}

void warn_if_unusable(const answers::Robot& robot) {
  const std::string& name = robot.username;
  if (robot.expired) {
    print_line(
        fmt::format("warning: the robot expired at {} and cannot log in; run `hansa robots update {} --expires TIME`",
                    robot.expires_at, name));
  }
  if (robot.disabled) {
    print_line("warning: the robot is disabled and cannot log in; run `hansa robots enable " + name + "`");
  }
  if (robot.suspended) {
    print_line("warning: a restore has suspended the robot; rotate its secret, or run `hansa robots enable " + name +
               "` on a node");
  }
}

// Sends a change and prints "DONE USERNAME".
Result<void> change_robot(Call& call, requests::RobotChange change, const std::string& done) {
  HANSA_TRY(change.robot, robot_names(call));
  return call.perform(operations::change_robot, change, [&](const answers::Robot& robot) {
    print_line(done + " " + robot.username);
    if (change.settings.disabled != true) warn_if_unusable(robot);
  });
}

Result<void> update_robot(Call& call) {
  HANSA_TRY(auto change, call.request<requests::RobotChange>());
  if (call.has("--no-scopes")) change.settings.scopes.emplace();
  return change_robot(call, std::move(change), "updated");
}

Result<void> delete_robot(Call& call) {
  HANSA_TRY(const auto names, robot_names(call));
  return call.perform(operations::delete_robot, names,
                      [](const answers::Robot& robot) { print_line("deleted " + robot.username); });
}

Result<void> list_robots(Call& call) {
  const Columns columns{{"USER NAME", &answers::Robot::username},
                        {"ROLE", &answers::Robot::role},
                        {"SCOPES", &answers::Robot::scopes},
                        {"DISABLED", &answers::Robot::disabled},
                        {"SUSPENDED", &answers::Robot::suspended},
                        {"EXPIRES", &answers::Robot::expires_at},
                        {"EXPIRED", &answers::Robot::expired},
                        {"OLD SECRET UNTIL", &answers::Robot::old_secret_expires_at},
                        {"OLD SECRET USED", &answers::Robot::old_secret_last_used_at},
                        {"LAST USED", &answers::Robot::last_used_at},
                        {"DESCRIPTION", &answers::Robot::description}};
  return call.perform(operations::list_robots, {call.text("NAMESPACE")}, [&](const answers::RobotList& answer) {
    print_table(json_of(answer.robots), columns);
    for (const answers::Robot& robot : answer.robots) warn_if_expiring(robot);
  });
}

Result<void> create_robot(Call& call) {
  HANSA_TRY(const auto names, robot_names(call));
  HANSA_TRY(auto sent, call.request<requests::NewRobot>());
  sent.name_space = names.name_space;
  sent.robot.name = names.name;
  return call.perform(operations::create_robot, sent, print_robot_secret);
}

Result<void> rotate_robot(Call& call) {
  HANSA_TRY(auto rotation, call.request<requests::RobotRotation>());
  HANSA_TRY(rotation.robot, robot_names(call));
  return call.perform(operations::rotate_robot, rotation, [](const answers::Robot& robot) {
    print_robot_secret(robot);
    const std::string& end = robot.old_secret_expires_at;
    print_line(end.empty() ? "The old secret is no longer valid."
                           : fmt::format("The old secret is valid until {}. `hansa robots revoke-old {}` ends it now.",
                                         end, robot.username));
    warn_if_expiring(robot);
  });
}

Result<void> revoke_old_secret(Call& call) {
  HANSA_TRY(const auto names, robot_names(call));
  return call.perform(operations::revoke_old_robot_secret, names, [](const answers::Robot& robot) {
    print_line("only the newest secret of " + robot.username + " is valid");
  });
}

Result<void> resume_robots(Call& call) {
  return call.perform(operations::resume_robots, [](const answers::ResumedRobots& answer) {
    print_line("resumed " + format_count(answer.resumed.size(), "robot", "robots"));
  });
}

}  // namespace

void print_robot_secret(const answers::Robot& robot) {
  print_line(Lines{"user name: " + robot.username, "secret:    " + robot.secret, "The secret is not shown again."});
  warn_if_unusable(robot);
}

void add_robots_command(Commands& commands) {
  const Option robot = argument("ROBOT", "NAMESPACE/NAME");
  const Option role = text_option("--role", "ROLE", "reader, writer or maintainer").field(&requests::WholeRobot::role);
  const Option purpose = text_option("--description", "TEXT", "The purpose of the robot")
                             .may_be_empty()
                             .field(&requests::RobotSettings::description);
  const Option expiry = future_time_option("--expires", "Such as 90d, 2030-01-31 or never")
                            .or_word("never")
                            .field(&requests::RobotSettings::expires_at);
  const Option scope = text_option("--scope", "SCOPE", "Limit it to repository:PATTERN:ACTIONS, as for an API key")
                           .repeated()
                           .field(&requests::RobotSettings::scopes);
  const Option no_scopes = flag("--no-scopes", "Apply its role to all repositories").excludes("--scope");
  const Option keep_old =
      duration_option("--keep-old", "How long the old secret stays valid, such as 7d; default: it ends now")
          .field(&requests::RobotRotation::keep_old_for);
  Command& command = commands.add(Topic::access, "robots", "Manage the robots of a namespace").details(robots_help);
  command.verb("list", "List the robots of a namespace", {argument("NAMESPACE", "Name of the namespace")})
      .anywhere(list_robots);
  command
      .verb("create", "Create a robot and print its secret", {robot, Option(role).required(), scope, purpose, expiry})
      .anywhere(create_robot);
  command.verb("update", "Change a robot", {robot})
      .at_least_one_of({role, scope, no_scopes, purpose, expiry})
      .anywhere(update_robot);
  command.verb("rotate", "Replace the secret, and print the new one", {robot, keep_old, expiry}).anywhere(rotate_robot);
  command.verb("revoke-old", "Revoke the old secrets of a rotation, and their tokens", {robot})
      .anywhere(revoke_old_secret);
  command.verb("disable", "Disable the robot's secret and tokens", {robot}).anywhere([](Call& call) {
    return change_robot(call, {.settings = {.disabled = true}}, "disabled");
  });
  command.verb("enable", "Accept the secret and tokens of a disabled robot again", {robot}).anywhere([](Call& call) {
    return change_robot(call, {.settings = {.disabled = false}}, "enabled");
  });
  command.verb("delete", "Delete a robot", {robot}).anywhere(delete_robot);
  command.verb("resume", "End the suspension of all robots after a restore")
      .with({text_option("--namespace", "NAME", "Only those of this namespace")
                 .field(&requests::RobotResumption::name_space)})
      .local("it makes secrets valid that may have been revoked after the backup", resume_robots);
}

}  // namespace hansa::cli
