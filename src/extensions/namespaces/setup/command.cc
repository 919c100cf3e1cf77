// `hansa namespaces` manages namespaces and their members, and `hansa can-i` explains a decision.
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>

#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/setup/commands.h"
#include "host/config/units.h"

namespace hansa::cli {
namespace {

constexpr const char* namespaces_help = R"(With --registry, a command works from any machine, with the login that docker
stored. Otherwise it asks the server on this machine and needs no login. Retention and rules are set with hansa apply.

Examples:
  hansa namespaces create team --quota 100GiB --registry registry.example.org
  hansa namespaces add-member team --user ann --role owner --registry registry.example.org
  hansa namespaces add-member team --group dev --source ldap --role writer config.json)";

struct NamespacesArguments : NamespaceTarget {
  std::string name;
  std::string description;
  std::string file;
  std::optional<std::string> keep_content_for;
  std::optional<std::string> quota;
  std::string user;
  std::string group;
  std::optional<std::string> source;
  std::string role;
  bool is_public = false;
  bool is_private = false;
  bool confirm = false;
  bool purge = false;
};

Result<Json> namespace_settings(const NamespacesArguments& arguments) {
  Json body = Json::object();
  if (arguments.is_public || arguments.is_private) body["visibility"] = arguments.is_public ? "public" : "private";
  if (arguments.has("--description")) body["description"] = arguments.description;
  if (arguments.keep_content_for) body["history"] = {{"keepContentFor", *arguments.keep_content_for}};
  if (arguments.quota == "none") {
    body["quota"] = nullptr;
  } else if (arguments.quota) {
    const auto bytes = config::parse_size(*arguments.quota);
    if (!bytes) return make_error(ErrorCode::invalid, "--quota: must be a size such as 100GiB, or none");
    body["quota"] = {{"maxBytes", *bytes}};
  }
  return body;
}

Result<Json> proposed_retention(const NamespacesArguments& arguments) {
  if (arguments.file.empty()) return Json::object();
  HANSA_TRY(const Json file, read_namespaces_file(arguments.file));
  for (const Json& entry : json_member(file, "namespaces")) {
    if (json_string(entry, "name") == arguments.name) return Json{{"retention", json_member(entry, "retention")}};
  }
  return make_error(ErrorCode::invalid, arguments.file + ": has no namespace \"" + arguments.name + "\"");
}

Result<NamespaceCall> namespace_call(const NamespacesArguments& arguments) {
  const std::string verb = arguments.verb();
  const std::string& name = arguments.name;
  if (verb == "show" || verb == "members") return NamespaceCall{"GET", namespaces::namespace_path, name};
  if (verb == "delete") {
    return NamespaceCall{
        "DELETE", namespaces::namespace_path, name, "", {{"purge", arguments.purge ? "true" : "false"}}};
  }
  if (verb == "restore")
    return NamespaceCall{
        .method = "PATCH", .path = namespaces::namespace_path, .name = name, .body = {{"deleted", false}}};
  if (verb == "preview-retention") {
    HANSA_TRY(Json body, proposed_retention(arguments));
    return NamespaceCall{.method = "POST", .path = namespaces::preview_path, .name = name, .body = std::move(body)};
  }
  if (verb == "describe") {
    return NamespaceCall{.method = "PUT",
                         .path = namespaces::repositories_path,
                         .name = name.substr(0, name.find('/')),
                         .body = {{"repository", name}, {"description", arguments.description}}};
  }
  if (verb == "create" || verb == "update") {
    HANSA_TRY(Json body, namespace_settings(arguments));
    if (verb == "update" && body.empty()) return make_error(ErrorCode::invalid, "name something to change; see --help");
    if (verb == "update") return NamespaceCall{"PATCH", namespaces::namespace_path, name, "", Json::object(), body};
    body["name"] = name;
    body["confirm"] = arguments.confirm;
    return NamespaceCall{.method = "POST", .path = namespaces::namespaces_path, .body = std::move(body)};
  }
  Json member = {{arguments.group.empty() ? "user" : "group", arguments.user + arguments.group}};
  if (arguments.source) member["source"] = *arguments.source;
  if (verb == "remove-member") return NamespaceCall{"DELETE", namespaces::members_path, name, "", std::move(member)};
  member["role"] = arguments.role;
  return NamespaceCall{.method = "PUT", .path = namespaces::members_path, .name = name, .body = std::move(member)};
}

void print_namespace_members(const Json& name_space) {
  if (!json_member(name_space, "members").is_array()) return;
  print_table(name_space["members"], {{"USER", "user"},
                                      {"GROUP", "group"},
                                      {"SOURCE", "source"},
                                      {"ROLE", "role"},
                                      {"STALE", "stale"},
                                      {"SUSPENDED", "suspended"}});
}

void print_namespace(const Json& name_space) {
  for (const char* field : {"name", "visibility", "description", "role"}) {
    std::printf("%s: %s\n", field, json_string(name_space, field).c_str());
  }
  for (const char* field : {"history", "quota", "retention", "rules"}) {
    if (name_space.contains(field)) std::printf("%s: %s\n", field, format_json(name_space[field]).c_str());
  }
  print_space(json_member(name_space, "space"));
  print_namespace_members(name_space);
}

void print_retention_preview(const Json& preview) {
  const Json& tags = json_member(preview, "tags");
  if (!tags.empty()) print_table(tags, {{"REPOSITORY", "repository"}, {"TAG", "tag"}, {"REASON", "reason"}});
  std::puts(fmt::format("tags to remove: {}{}; tags to keep: {}", json_number(preview, "removed"),
                        json_flag(preview, "truncated") ? " (not all are listed)" : "", json_number(preview, "kept"))
                .c_str());
  if (!json_flag(preview, "enforced")) {
    std::puts("warning: nothing is removed while storage.gc is false or storage.retention.dryRun is true");
  }
}

Result<void> print_namespace_list(NamespaceClient& client, const NamespacesArguments& arguments) {
  const bool of_repositories = arguments.verb() == "repositories";
  const char* const list = of_repositories ? "repositories" : "namespaces";
  const char* const path = of_repositories ? namespaces::repositories_path : namespaces::namespaces_path;
  HANSA_TRY(Json all, client.collect({.path = path, .name = arguments.name}, list));
  Columns columns = {{"NAME", "name"}, {"DESCRIPTION", "description"}};
  if (std::any_of(all.begin(), all.end(), [](const Json& one) { return one.contains("deletedAt"); })) {
    columns.insert(columns.end() - 1, {"DELETED", "deletedAt"});
  }
  if (!of_repositories)
    columns.insert(columns.begin() + 1,
                   {{"VISIBILITY", "visibility"}, {"YOUR ROLE", "role"}, {"IMAGES", "images"}, {"HISTORY", "history"}});
  if (arguments.json) {
    std::puts(format_json({{list, all}}).c_str());
  } else {
    for (Json& row : all) row.update(space_cells(json_member(row, "space")));
    print_table(all, columns);
  }
  return {};
}

Result<void> run_namespaces_command(const NamespacesArguments& arguments) {
  const std::string verb = arguments.verb();
  HANSA_TRY(NamespaceClient client, NamespaceClient::open(arguments));
  if (verb == "list" || verb == "repositories") return print_namespace_list(client, arguments);
  HANSA_TRY(const NamespaceCall call, namespace_call(arguments));
  HANSA_TRY(const Json answer, client.send(call));
  if (arguments.json) {
    std::puts(format_json(answer).c_str());
    return {};
  }
  if (verb == "show") {
    print_namespace(answer);
  } else if (verb == "preview-retention") {
    print_retention_preview(answer);
  } else if (verb.contains("member")) {
    print_namespace_members(answer);
  } else {
    std::printf("%sd %s\n", verb.c_str(), arguments.name.c_str());
  }
  if (answer.contains("deletedAt")) {
    std::puts(fmt::format("The deleted namespace stays closed for the minimum time of the history. `hansa namespaces "
                          "restore {0}` brings it back, and `hansa namespaces delete {0} --purge` removes it now.",
                          arguments.name)
                  .c_str());
  }
  for (const std::string& warning : json_strings(answer, "warnings")) std::printf("warning: %s\n", warning.c_str());
  return {};
}

void add_namespace_settings(CLI::App& verb, NamespacesArguments& arguments) {
  CLI::Option* const open = verb.add_flag("--public", arguments.is_public, "Let everyone pull, also without a login");
  verb.add_flag("--private", arguments.is_private, "Let only members pull")->excludes(open);
  verb.add_option("--description", arguments.description, "What the namespace is for");
  verb.add_option("--keep-content-for", arguments.keep_content_for, "How long replaced images can be restored");
  verb.add_option("--quota", arguments.quota, "The limit of all its repositories, such as 100GiB, or none");
}

void define_namespaces_command(CLI::App& app, NamespacesArguments& arguments) {
  arguments.command = app.add_subcommand("namespaces", "Manage namespaces and their members");
  arguments.command->footer(namespaces_help)->require_subcommand(1);
  const auto add_verb = [&](const char* name, const char* description) {
    CLI::App* const verb = arguments.command->add_subcommand(name, description);
    verb->add_option("NAME", arguments.name, "Name of the namespace")->required();
    return arguments.add_to(verb);
  };
  const auto add_member_verb = [&](const char* name, const char* description) {
    CLI::App* const verb = add_verb(name, description);
    auto* const who = verb->add_option_group("Who");
    who->add_option("--user", arguments.user, "Name of a user");
    who->add_option("--group", arguments.group, "Name of a group");
    who->require_option(1);
    verb->add_option("--source", arguments.source,
                     "local, htpasswd, ldap, openid:PROVIDER, certificate, workload or file");
    return verb;
  };
  arguments.add_to(arguments.command->add_subcommand("list", "List the namespaces that you may see"));
  add_verb("show", "Show a namespace");
  CLI::App* const create = add_verb("create", "Create a namespace");
  add_namespace_settings(*create, arguments);
  create->add_flag("--confirm", arguments.confirm, "Take over existing repositories, patterns and mirror destinations");
  add_namespace_settings(*add_verb("update", "Change the settings of a namespace"), arguments);
  add_verb("delete", "Delete an empty namespace, which stays restorable for the minimum time of the history")
      ->add_flag("--purge", arguments.purge, "Remove it at once, with its robots and its history");
  add_verb("restore", "Bring back a deleted namespace with its members, robots and history");
  add_verb("preview-retention", "List the tags that retention would remove now")
      ->add_option("-f,--file", arguments.file, "Use the policies in this file for hansa apply, not the stored ones");
  add_verb("members", "List the members");
  add_member_verb("add-member", "Add a member, or change its role")
      ->add_option("--role", arguments.role, "reader, writer, maintainer or owner")
      ->required();
  add_member_verb("remove-member", "Remove a member");
  add_verb("repositories", "List the repositories with their descriptions");
  CLI::App* const describe = arguments.command->add_subcommand("describe", "Set the description of a repository");
  describe->add_option("REPOSITORY", arguments.name, "Full name of the repository")->required();
  describe->add_option("TEXT", arguments.description, "The description")->required();
  arguments.add_to(describe);
}

struct CanIArguments : NamespaceTarget {
  std::string action;
  std::string repository;
  std::string user;
  std::string source;
};

void define_can_i_command(CLI::App& app, CanIArguments& arguments) {
  CLI::App* const command = app.add_subcommand("can-i", "Explain which rule allows or refuses an action");
  command->footer("The exit code is 0 if the action is allowed. Without --registry it needs --as.");
  command->add_option("ACTION", arguments.action, "pull, push, overwrite (a tag) or delete")->required();
  command->add_option("REPOSITORY", arguments.repository, "Full name of the repository")->required();
  command->add_option("--as", arguments.user, "Ask about this user or robot, as an administrator");
  command->add_option("--source", arguments.source, "The source of that user");
  arguments.command = arguments.add_to(command);
}

int run_can_i_command(const CanIArguments& arguments) {
  auto client = NamespaceClient::open(arguments);
  if (!client) return fail(client.error());
  Json query = {{"action", arguments.action}, {"repository", arguments.repository}};
  if (arguments.command->count("--as") > 0) query["as"] = arguments.user;
  if (!arguments.source.empty()) query["source"] = arguments.source;
  const auto answer = client->send({.path = namespaces::can_i_path, .query = std::move(query)});
  if (!answer) return fail(answer.error());
  const bool allowed = json_flag(*answer, "allowed");
  const std::string line = (allowed ? "yes: " : "no: ") + json_string(*answer, "explanation");
  std::puts((arguments.json ? format_json(*answer) : line).c_str());
  return allowed ? 0 : command_failed;
}

}  // namespace

void add_namespaces_commands(Commands& commands) {
  commands.add(define_namespaces_command, [](const NamespacesArguments& arguments) {
    const auto done = run_namespaces_command(arguments);
    return done ? 0 : fail(done.error());
  });
  add_robots_command(commands);
  add_apply_command(commands);
  add_space_command(commands);
  commands.add(define_can_i_command, run_can_i_command);
}

}  // namespace hansa::cli
