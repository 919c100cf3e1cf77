// `hansa robots` manages the robots of namespaces.
#include <cstdio>
#include <string>
#include <utility>

#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/setup/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* robots_help = R"(A robot logs in as robot/NAMESPACE/NAME, with a secret that is shown only once.

Examples:
  hansa robots create team/ci --role writer --registry registry.example.org
  hansa robots rotate team/ci --registry registry.example.org
  hansa robots enable team/ci config.json       On a node, this also ends the suspension after a restore)";

struct RobotsArguments : NamespaceTarget {
  std::string name;
  std::string role;
  std::string description;
  std::string expires;
};

Result<NamespaceCall> robot_call(const RobotsArguments& arguments) {
  const std::string verb = arguments.verb();
  if (verb == "list") return NamespaceCall{"GET", namespaces::robots_path, arguments.name};
  if (verb == "resume") return NamespaceCall{"POST", namespaces::resume_operation, arguments.name};
  std::string name = arguments.name;
  if (!auth::namespace_of_robot(name).empty()) name.erase(0, auth::robot_prefix.size());
  const std::size_t slash = name.find('/');
  if (slash == std::string::npos) return make_error(ErrorCode::invalid, "write the robot as NAMESPACE/NAME");
  NamespaceCall call{"PATCH", namespaces::robot_path, name.substr(0, slash), name.substr(slash + 1)};
  if (verb == "delete") return NamespaceCall{"DELETE", namespaces::robot_path, call.name, call.robot};
  call.body = Json::object();
  if (verb == "rotate")
    return NamespaceCall{"POST", namespaces::secret_path, call.name, call.robot, call.query, call.body};
  if (verb == "disable" || verb == "enable") {
    call.body["disabled"] = verb == "disable";
    return call;
  }
  if (arguments.has("--role")) call.body["role"] = arguments.role;
  if (arguments.has("--description")) call.body["description"] = arguments.description;
  if (arguments.has("--expires"))
    call.body["expiresAt"] = arguments.expires == "never" ? Json() : Json(arguments.expires);
  if (call.body.empty()) return make_error(ErrorCode::invalid, "name something to change; see --help");
  if (verb == "update") return call;
  call.body["name"] = call.robot;
  return NamespaceCall{.method = "POST", .path = namespaces::robots_path, .name = call.name, .body = call.body};
}

void warn_if_unusable(const Json& robot) {
  const std::string name = json_string(robot, "username");
  if (json_flag(robot, "expired")) {
    std::printf("warning: the robot expired at %s and cannot log in; run `hansa robots update %s --expires TIME`\n",
                json_string(robot, "expiresAt").c_str(), name.c_str());
  }
  if (json_flag(robot, "disabled")) {
    std::printf("warning: the robot is disabled and cannot log in; run `hansa robots enable %s`\n", name.c_str());
  }
  if (json_flag(robot, "suspended")) {
    std::printf(
        "warning: a restore has suspended the robot; rotate its secret, or run `hansa robots enable %s` on a node\n",
        name.c_str());
  }
}

Result<void> run_robots_command(const RobotsArguments& arguments) {
  const std::string verb = arguments.verb();
  HANSA_TRY(const NamespaceCall call, robot_call(arguments));
  HANSA_TRY(NamespaceClient client, NamespaceClient::open(arguments));
  HANSA_TRY(const Json answer, client.send(call));
  if (arguments.json) {
    std::puts(format_json(answer).c_str());
  } else if (verb == "list") {
    print_table(json_member(answer, "robots"), {{"USER NAME", "username"},
                                                {"ROLE", "role"},
                                                {"DISABLED", "disabled"},
                                                {"SUSPENDED", "suspended"},
                                                {"EXPIRES", "expiresAt"},
                                                {"EXPIRED", "expired"},
                                                {"DESCRIPTION", "description"}});
  } else if (verb == "resume") {
    std::printf("resumed %s\n", format_count(json_member(answer, "resumed").size(), "robot", "robots").c_str());
  } else if (answer.contains("secret")) {
    print_robot_secret(answer);
  } else {
    std::printf("%sd %s\n", verb.c_str(), json_string(answer, "username").c_str());
    if (verb == "enable" || verb == "update") warn_if_unusable(answer);
  }
  return {};
}

void define_robots_command(CLI::App& app, RobotsArguments& arguments) {
  arguments.command = app.add_subcommand("robots", "Manage the robots of a namespace");
  arguments.command->footer(robots_help)->require_subcommand(1);
  const auto add_verb = [&](const char* name, const char* description) {
    CLI::App* const verb = arguments.command->add_subcommand(name, description);
    verb->add_option("ROBOT", arguments.name, "NAMESPACE/NAME")->required();
    return arguments.add_to(verb);
  };
  const auto add_values = [&](CLI::App* verb) {
    verb->add_option("--description", arguments.description, "What the robot is for");
    verb->add_option("--expires", arguments.expires, "A time such as 2030-01-31T00:00:00Z, or never");
    return verb->add_option("--role", arguments.role, "reader, writer or maintainer");
  };
  CLI::App* const list = arguments.command->add_subcommand("list", "List the robots of a namespace");
  list->add_option("NAMESPACE", arguments.name, "Name of the namespace")->required();
  arguments.add_to(list);
  add_values(add_verb("create", "Create a robot and print its secret"))->required();
  add_values(add_verb("update", "Change a robot"));
  add_verb("rotate", "Replace the secret, and print the new one");
  add_verb("disable", "Refuse the robot's secret and tokens");
  add_verb("enable", "Accept them again");
  add_verb("delete", "Delete a robot");
  CLI::App* const resume =
      arguments.command->add_subcommand("resume", "End the suspension of all robots after a restore");
  resume->add_option("--namespace", arguments.name, "Only those of this namespace")
      ->check([](const std::string& value) { return std::string(value.empty() ? "must not be empty" : ""); });
  resume->add_option("CONFIG", arguments.config, "Configuration file of the running server");
}

}  // namespace

void print_robot_secret(const Json& robot) {
  std::printf("user name: %s\nsecret:    %s\nThe secret is not shown again.\n", json_string(robot, "username").c_str(),
              json_string(robot, "secret").c_str());
  warn_if_unusable(robot);
}

void add_robots_command(Commands& commands) {
  commands.add(define_robots_command, [](const RobotsArguments& arguments) {
    const auto done = run_robots_command(arguments);
    return done ? 0 : fail(done.error());
  });
}

}  // namespace hansa::cli
