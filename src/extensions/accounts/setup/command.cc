// `hansa auth` lists or revokes sessions and API keys, or rotates the signing key.
#include <cstdint>
#include <string>

#include "extensions/accounts/api/operations.h"
#include "extensions/accounts/setup/commands.h"
#include "host/admin/operations.h"
#include "registry/auth/namespaces.h"

namespace hansa::cli {
namespace {

constexpr const char* auth_help = R"(In a cluster, any node acts for all nodes. See docs/how-to/api-keys.md.

Examples:
  hansa auth keys --user ann
  hansa auth revoke --user ann      End all sessions of ann and revoke all of her keys
  hansa auth release --user ann     Give the name ann to the next person who logs in with it
  hansa auth rotate --revoke-old    Invalidate all tokens)";

requests::CredentialPage largest_credential_page(const Call& call) {
  return {{.size = requests::Page::max_size}, call.text("--user")};
}

Result<void> list_sessions(Call& call) {
  const Columns columns = {{"ID", &answers::Session::id},
                           {"USER", &answers::Session::user},
                           {"ORIGIN", &answers::Session::origin},
                           {"ADDRESS", &answers::Session::address},
                           {"CREATED", &answers::Session::created_at},
                           {"EXPIRES", &answers::Session::expires_at}};
  return call.list(request_for(operations::list_all_sessions, largest_credential_page(call)),
                   &answers::SessionPage::sessions, columns);
}

Result<void> list_api_keys(Call& call) {
  const Columns columns = {{"ID", &answers::ApiKey::uuid},
                           {"USER", &answers::ApiKey::user},
                           {"EXPIRES", &answers::ApiKey::expiration_date},
                           {"LAST USED", &answers::ApiKey::last_used},
                           {"SUSPENDED", &answers::ApiKey::suspended},
                           {"LABEL", &answers::ApiKey::label},
                           {"SCOPES", &answers::ApiKey::scopes}};
  return call.list(request_for(operations::list_all_api_keys, largest_credential_page(call)),
                   &answers::ApiKeyPage::api_keys, columns);
}

// Revokes the credential that `option` names, or those of --user, and returns their number.
Result<std::uint64_t> revoke_kind(Call& call, const char* option, const auto& operation) {
  if (!call.has(option) && !call.has("--user")) return std::uint64_t{0};
  HANSA_TRY(const auto answer, call.ask(operation, {.id = call.text(option), .user = call.text("--user")}));
  return answer.revoked;
}

Result<void> revoke_credentials(Call& call) {
  // Sessions end first, because one could create another key.
  HANSA_TRY(const std::uint64_t sessions, revoke_kind(call, "--session", operations::revoke_sessions));
  HANSA_TRY(const std::uint64_t keys, revoke_kind(call, "--key", operations::revoke_api_keys));
  // The command must not succeed for a robot, because the caller would believe that a stolen secret has ended.
  if (const std::string user = call.text("--user"); sessions + keys == 0 && user.starts_with(auth::robot_prefix)) {
    return make_error(ErrorCode::invalid,
                      "this command does not end the secret of a robot; run `hansa robots rotate " + user + "`");
  }
  call.print({{"sessions", sessions}, {"apiKeys", keys}}, [&](const Json&) {
    if (sessions > 0) print_line("revoked " + format_count(sessions, "session", "sessions"));
    if (keys > 0) print_line("revoked " + format_count(keys, "API key", "API keys"));
    if (sessions + keys > 0) return;
    if (!call.has("--user")) return print_line("nothing was revoked");
    print_line("revoked any tokens of \"" + call.text("--user") +
               "\", who has no sessions or API keys; if you expected some, check the spelling and case of "
               "the name with hansa auth keys and hansa auth sessions");
  });
  return {};
}

Result<void> release_name(Call& call) {
  return call.perform(operations::release_name, [](const answers::ReleasedName& answer) {
    const auto& origins = answer.released;
    if (origins.empty()) print_line("the name was not bound; its sessions and API keys, if any, are revoked");
    for (const std::string& origin : origins) {
      print_line("released the name from \"" + origin + "\", and revoked its sessions and API keys");
    }
  });
}

Result<void> allow_anonymous(Call& call) {
  return call.perform(operations::allow_anonymous,
                      "Nodes without http.auth now serve local clients, or those that an anonymousPolicy admits. "
                      "If all nodes have logins in an hour or later, the registry requires logins again.");
}

Result<void> list_routes(Call& call) {
  return call.list(request_for(operations::list_routes), &answers::RouteList::routes,
                   {{"METHOD", &answers::ListedRoute::method},
                    {"PATH", &answers::ListedRoute::path},
                    {"NEEDS", &answers::ListedRoute::needs}});
}

Result<void> show_signing_keys(Call& call, const Request& request) {
  return call.list(request, &answers::SigningKeyList::signing_keys,
                   {{"ID", &answers::SigningKey::id},
                    {"CURRENT", &answers::SigningKey::current},
                    {"RETIRED", &answers::SigningKey::retired_at}});
}

}  // namespace

void add_auth_command(Commands& commands) {
  Command& command = commands.add(Topic::access, "auth", "Manage sessions, API keys and the signing key");
  command.details(auth_help);
  const Option of_user = text_option("--user", "NAME", "Only those of this user");
  command.verb("sessions", "List the login sessions", {of_user}).anywhere(list_sessions);
  command.verb("keys", "List the API keys", {of_user}).anywhere(list_api_keys);
  command.verb("revoke", "Revoke a session, an API key, or all of a user's")
      .exactly_one_of({text_option("--session", "ID", "This session"),
                       text_option("--key", "ID", "This API key, and the keys that were created with it"),
                       text_option("--user", "NAME", "All sessions, tokens and API keys of this user")})
      .anywhere(revoke_credentials);
  command.verb("release", "Revoke a user's credentials, and free the name for another person or source")
      .with({text_option("--user", "NAME", "The name").field(&requests::NameRelease::user).required()})
      .anywhere(release_name);
  command.verb("allow-anonymous", "Allow nodes without http.auth in a registry that has had logins")
      .local("it opens the registry to clients without a login", allow_anonymous);
  command.verb("routes", "List the server's routes and the permission that each needs").anywhere(list_routes);
  command.verb("signing-keys", "List the keys that sign tokens").anywhere([](Call& call) {
    return show_signing_keys(call, request_for(operations::list_signing_keys));
  });
  command.verb("rotate", "Replace the key that signs tokens")
      .with({flag("--revoke-old", "Invalidate all tokens that have been issued")})
      .anywhere([](Call& call) {
        return show_signing_keys(call, request_for(operations::rotate_signing_key, {call.has("--revoke-old")}));
      });
}

}  // namespace hansa::cli
