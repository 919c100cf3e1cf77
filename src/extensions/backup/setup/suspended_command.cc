// `hansa suspended` lists and resumes the access that a restore has suspended.
#include <cstdio>
#include <string>
#include <vector>

#include "base/json.h"
#include "extensions/backup/access/grants.h"
#include "extensions/backup/setup/commands.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* suspended_help =
    R"(A restore with --credentials suspend refuses all local users, roles, public namespaces, robots, API keys, cache
nodes and trusted keys. List them, repeat the revocations that were made after the backup, and resume the rest.
Several options select what matches all of them. In a cluster, any node can run these commands for all nodes.

Examples:
  hansa suspended list config.json
  hansa suspended resume --user ann config.json         Her password, her roles and her API keys
  hansa suspended resume --namespace web config.json    Its roles, its robots and its visibility
  hansa suspended resume --kind trust config.json
  hansa suspended resume --all config.json)";

struct SuspendedArguments : VerbArguments {
  std::string kind;
  std::string id;
  std::string user;
  std::string name_space;
};

Result<void> run_suspended_verb(const config::Config& config, const std::string& verb,
                                const SuspendedArguments& arguments) {
  const bool resumes = verb == "resume";
  Json request = {{"resume", resumes},
                  {"kind", arguments.kind},
                  {"id", arguments.id},
                  {"user", arguments.user},
                  {"namespace", arguments.name_space}};
  Json grants = Json::array();
  do {
    HANSA_TRY(const Json page, ask_in_json(server::node_directory(config), "suspended", request));
    for (const Json& grant : json_member(page, "grants")) grants.push_back(grant);
    request["after"] = json_string(page, "next");
  } while (!json_string(request, "after").empty());
  if (resumes && grants.empty()) {
    return make_error(ErrorCode::not_found, "nothing that is suspended matches; see `hansa suspended list`");
  }
  if (arguments.json) {
    std::puts(format_json({{"grants", std::move(grants)}}).c_str());
    return {};
  }
  if (!grants.empty()) print_table(grants, {{"KIND", "kind"}, {"ID", "id"}, {"USER", "user"}, {"DETAIL", "detail"}});
  std::printf("%zu %s\n", grants.size(), resumes ? "resumed; `hansa suspended list` shows what remains" : "suspended");
  return {};
}

void define_suspended_command(CLI::App& app, SuspendedArguments& arguments) {
  arguments.command = app.add_subcommand("suspended", "List or resume the access that a restore has suspended");
  arguments.command->footer(suspended_help)->require_subcommand(1);
  // An unset shell variable must not pass for "all".
  const auto not_empty = [](const std::string& value) { return std::string(value.empty() ? "must not be empty" : ""); };
  CLI::App* const list = arguments.add_json_verb("list", "List what is suspended");
  CLI::App* const resume = arguments.add_json_verb("resume", "Make it valid again")->add_option_group("What to resume");
  for (CLI::App* const verb : {list, resume}) {
    verb->add_option("--kind", arguments.kind, "Only this kind")
        ->check(CLI::IsMember(std::vector<std::string>(backup::grant_kinds.begin(), backup::grant_kinds.end())));
    verb->add_option("--id", arguments.id, "Only what has this id in the list")->check(not_empty);
    verb->add_option("--user", arguments.user, "Only what belongs to this user")->check(not_empty);
    verb->add_option("--namespace", arguments.name_space, "Only what belongs to this namespace")->check(not_empty);
  }
  resume->add_flag("--all")->description("Everything");
  resume->require_option(1, 0);
}

}  // namespace

void add_suspended_command(Commands& commands) {
  commands.add_verbs(define_suspended_command, run_suspended_verb);
}

}  // namespace hansa::cli
