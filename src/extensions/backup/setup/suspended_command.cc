// `hansa suspended` lists and resumes the access that a restore has suspended. `hansa auth enable` and
// `hansa cache enable` resume one kind of it.
#include <string>
#include <vector>

#include "extensions/backup/access/operations.h"
#include "extensions/backup/setup/commands.h"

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

constexpr const char* why_resuming_is_local = "it makes access valid that may have been revoked";

// Returns the grants that were resumed. `what` names them in the error if there are none.
Result<Json> resume_grants(Call& call, const requests::GrantSelection& selection, const std::string& what) {
  HANSA_TRY(Json grants,
            call.collect(request_for(operations::resume_suspended, selection), &answers::GrantPage::grants));
  if (grants.empty()) return make_error(ErrorCode::not_found, what + " matches; see `hansa suspended list`");
  return grants;
}

void print_grants(const Call& call, const Json& grants, const std::string& state) {
  call.print({{json_name(&answers::GrantPage::grants), grants}}, [&](const Json&) {
    if (!grants.empty())
      print_table(grants, {{"KIND", &answers::Grant::kind},
                           {"ID", &answers::Grant::id},
                           {"USER", &answers::Grant::user},
                           {"DETAIL", &answers::Grant::detail}});
    print_line(std::to_string(grants.size()) + " " + state);
  });
}

Result<void> list_suspended(Call& call) {
  HANSA_TRY(const auto selection, call.request<requests::GrantSelection>());
  HANSA_TRY(const Json grants,
            call.collect(request_for(operations::list_suspended, selection), &answers::GrantPage::grants));
  print_grants(call, grants, "suspended");
  return {};
}

Result<void> resume_suspended(Call& call) {
  HANSA_TRY(const auto selection, call.request<requests::GrantSelection>());
  HANSA_TRY(const Json grants, resume_grants(call, selection, "nothing that is suspended"));
  print_grants(call, grants, "resumed; `hansa suspended list` shows the rest");
  return {};
}

Result<void> enable_suspended_keys(Call& call) {
  HANSA_TRY(auto selection, call.request<requests::GrantSelection>());
  selection.kind = "key";
  HANSA_TRY(const Json keys, resume_grants(call, selection, "no suspended API key"));
  call.print({{"enabled", keys.size()}}, "enabled " + format_count(keys.size(), "API key", "API keys"));
  return {};
}

Result<void> enable_suspended_cache(Call& call) {
  const std::string id = call.text("--id");
  HANSA_RETURN_IF_ERROR(resume_grants(call, {.kind = "cache", .id = id}, "no suspended cache credential"));
  call.print({{"id", id}}, "enabled " + id);
  return {};
}

}  // namespace

void add_suspended_command(Commands& commands) {
  Command& command = commands.add(Topic::backup, "suspended", "List or resume the access that a restore has suspended");
  command.details(suspended_help);
  const std::vector<std::string> kinds(backup::grant_kinds.begin(), backup::grant_kinds.end());
  Options selection = {
      text_option("--kind", "KIND", "Only this kind").choices(kinds).field(&requests::GrantSelection::kind),
      text_option("--id", "ID", "Only the entry with this id").field(&requests::GrantSelection::id),
      text_option("--user", "NAME", "Only the entries of this user").field(&requests::GrantSelection::user),
      text_option("--namespace", "NAME", "Only the entries of this namespace")
          .field(&requests::GrantSelection::name_space)};
  command.verb("list", "List the suspended access", selection).anywhere(list_suspended);
  selection.push_back(flag("--all", "Everything"));
  command.verb("resume", "Make suspended access valid again")
      .at_least_one_of(selection)
      .local(why_resuming_is_local, resume_suspended);

  commands.find("auth")
      .verb("enable", "Enable API keys that a restore suspended")
      .exactly_one_of(
          {text_option("--key", "ID", "This API key").field(&requests::GrantSelection::id),
           text_option("--user", "NAME", "All API keys of this user").field(&requests::GrantSelection::user),
           flag("--all", "The API keys of all users")})
      .local(why_resuming_is_local, enable_suspended_keys);
  commands.find("cache")
      .verb("enable", "Enable a credential that a restore suspended")
      .with({text_option("--id", "ID", "Its id, as `hansa cache list` shows it").required()})
      .local(why_resuming_is_local, enable_suspended_cache);
}

}  // namespace hansa::cli
