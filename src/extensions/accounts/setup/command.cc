// `hansa auth` asks the running server to list or revoke sessions and API keys, or to rotate its signing key.
#include <cstddef>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "extensions/accounts/setup/commands.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* auth_help = R"(In a cluster, any node can run these commands for all nodes.

Examples:
  hansa auth keys --user ann config.json
  hansa auth revoke --user ann config.json      End all sessions of ann and revoke all of her keys
  hansa auth enable --user ann config.json      Enable the keys of ann that a restore suspended
  hansa auth release --user ann config.json     Give the name ann to the next person who logs in with it
  hansa auth rotate --revoke-old config.json    Invalidate all tokens)";

struct AuthArguments : VerbArguments {
  std::string user;
  std::string session;
  std::string key;
  bool revoke_old = false;
};

// Prints the list `name` of all pages of the answer to `request`.
Result<void> print_auth_list(const std::string& root, nlohmann::json request, const char* name, bool as_json,
                             const Columns& columns) {
  nlohmann::json items = nlohmann::json::array();
  do {
    HANSA_TRY(nlohmann::json page, ask_in_json(root, "auth", request));
    for (auto& item : page[name]) items.push_back(std::move(item));
    request["after"] = page["next"];
  } while (request["after"].is_string());
  if (as_json) {
    std::puts(nlohmann::json{{name, std::move(items)}}.dump().c_str());
  } else {
    print_table(items, columns);
  }
  return {};
}

// Returns the number of revoked credentials.
Result<std::size_t> revoke_kind(const std::string& root, const char* kind, const std::string& id,
                                const std::string& user) {
  if (id.empty() && user.empty()) return std::size_t{0};
  HANSA_TRY(nlohmann::json answer,
            ask_in_json(root, "auth", {{"verb", "revoke"}, {"kind", kind}, {"id", id}, {"user", user}}));
  if (!answer["revoked"].is_number_unsigned())
    return make_error(ErrorCode::corrupt, "the server's answer has no count");
  return answer["revoked"].get<std::size_t>();
}

void print_revoked(std::size_t count, const char* noun) {
  if (count > 0) std::printf("revoked %zu %s%s\n", count, noun, count == 1 ? "" : "s");
}

Result<void> revoke_credentials(const std::string& root, const AuthArguments& arguments) {
  // Sessions end first, because one could create another key.
  HANSA_TRY(const std::size_t sessions, revoke_kind(root, "sessions", arguments.session, arguments.user));
  print_revoked(sessions, "session");
  HANSA_TRY(const std::size_t keys, revoke_kind(root, "apiKeys", arguments.key, arguments.user));
  print_revoked(keys, "API key");
  if (sessions + keys > 0) return {};
  if (arguments.user.empty()) {
    std::puts("nothing was revoked");
  } else {
    std::printf(
        "\"%s\" has no sessions or API keys, so only tokens were revoked, if any; check the spelling and case of the "
        "name with hansa auth keys and hansa auth sessions\n",
        arguments.user.c_str());
  }
  return {};
}

Result<void> enable_suspended_keys(const std::string& root, const AuthArguments& arguments) {
  HANSA_TRY(const nlohmann::json answer,
            ask_in_json(root, "auth", {{"verb", "enable"}, {"id", arguments.key}, {"user", arguments.user}}));
  const auto count = answer.value("enabled", std::uint64_t{0});
  if (count == 0) return make_error(ErrorCode::not_found, "no suspended API key matches; see hansa auth keys");
  std::printf("enabled %s\n", format_count(count, "API key", "API keys").c_str());
  return {};
}

Result<void> release_name(const std::string& root, const std::string& user) {
  HANSA_TRY(nlohmann::json answer, ask_in_json(root, "auth", {{"verb", "release"}, {"user", user}}));
  if (answer["released"].empty()) std::puts("the name was not bound; its sessions and API keys, if any, are revoked");
  for (const nlohmann::json& origin : answer["released"]) {
    std::printf("released the name from %s, and revoked its sessions and API keys\n", origin.dump().c_str());
  }
  return {};
}

Result<void> allow_anonymous(const std::string& root) {
  HANSA_RETURN_IF_ERROR(ask_in_json(root, "auth", {{"verb", "allow-anonymous"}}));
  std::puts(
      "Members without http.auth now serve every client. If all members still have logins in an hour, or have\n"
      "them again later, the cluster requires logins again.");
  return {};
}

Result<void> print_routes(const std::string& root, bool as_json) {
  HANSA_TRY(nlohmann::json answer, ask_in_json(root, "routes", nlohmann::json::object()));
  if (as_json) {
    std::puts(answer.dump().c_str());
  } else {
    print_table(answer["routes"], {{"METHOD", "method"}, {"PATH", "path"}, {"NEEDS", "needs"}});
  }
  return {};
}

Result<void> run_auth_verb(const config::Config& config, const std::string& verb, const AuthArguments& arguments) {
  const std::string root = server::node_directory(config);
  if (verb == "release") return release_name(root, arguments.user);
  if (verb == "allow-anonymous") return allow_anonymous(root);
  if (verb == "routes") return print_routes(root, arguments.json);
  if (verb == "revoke") return revoke_credentials(root, arguments);
  if (verb == "enable") return enable_suspended_keys(root, arguments);
  if (verb == "signing-keys" || verb == "rotate") {
    return print_auth_list(root, {{"verb", verb}, {"revokeOld", arguments.revoke_old}}, "signingKeys", arguments.json,
                           {{"ID", "id"}, {"CURRENT", "current"}, {"RETIRED", "retiredAt"}});
  }
  const char* const kind = verb == "sessions" ? "sessions" : "apiKeys";
  const Columns session_columns = {{"ID", "id"},           {"USER", "user"},         {"ORIGIN", "origin"},
                                   {"ADDRESS", "address"}, {"CREATED", "createdAt"}, {"EXPIRES", "expiresAt"}};
  const Columns key_columns = {{"ID", "uuid"},
                               {"USER", "user"},
                               {"EXPIRES", "expirationDate"},
                               {"LAST USED", "lastUsed"},
                               {"SUSPENDED", "suspended"},
                               {"LABEL", "label"},
                               {"SCOPES", "scopes"}};
  return print_auth_list(root, {{"verb", "list"}, {"kind", kind}, {"user", arguments.user}}, kind, arguments.json,
                         verb == "sessions" ? session_columns : key_columns);
}

void define_auth_command(CLI::App& app, AuthArguments& arguments) {
  arguments.command = app.add_subcommand("auth", "List or revoke sessions and API keys, or rotate the signing key");
  arguments.command->footer(auth_help)->require_subcommand(1);
  // An unset shell variable must not pass for "all users" or for a successful revocation.
  const auto not_empty = [](const std::string& value) { return std::string(value.empty() ? "must not be empty" : ""); };
  for (CLI::App* list :
       {arguments.add_verb("sessions", "List the login sessions"), arguments.add_verb("keys", "List the API keys")}) {
    list->add_option("--user", arguments.user, "Only those of this user")->check(not_empty);
    list->add_flag("--json", arguments.json, "Print JSON");
  }
  auto* what = arguments.add_verb("revoke", "Revoke a session, an API key, or all of a user's")
                   ->add_option_group("What to revoke");
  what->add_option("--session", arguments.session, "Id of a session")->check(not_empty);
  what->add_option("--key", arguments.key, "Id of an API key")->check(not_empty);
  what->add_option("--user", arguments.user, "All sessions, tokens and API keys of this user")->check(not_empty);
  what->require_option(1);
  auto* which =
      arguments.add_verb("enable", "Enable API keys that a restore suspended")->add_option_group("What to enable");
  which->add_option("--key", arguments.key, "Id of an API key")->check(not_empty);
  which->add_option("--user", arguments.user, "All API keys of this user")->check(not_empty);
  which->add_flag("--all")->description("The API keys of all users");
  which->require_option(1);
  arguments.add_verb("release", "Revoke all of a user's credentials, and let another person or source take the name")
      ->add_option("--user", arguments.user, "The name")
      ->check(not_empty)
      ->required();
  arguments.add_verb("allow-anonymous", "Let members without http.auth serve in a cluster that has had logins");
  arguments.add_json_verb("routes", "List the server's routes and the permission that each needs");
  arguments.add_json_verb("signing-keys", "List the keys that sign tokens");
  arguments.add_verb("rotate", "Replace the key that signs tokens")
      ->add_flag("--revoke-old", arguments.revoke_old, "Invalidate all tokens that have been issued");
}

}  // namespace

void add_auth_command(Commands& commands) {
  commands.add_verbs(define_auth_command, run_auth_verb);
}

}  // namespace hansa::cli
