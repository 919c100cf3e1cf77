// `hansa login`, `hansa logout` and `hansa registries` edit the file of host/cli/target.h.
#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <iostream>
#include <string>

#include "app/core_commands.h"
#include "app/help.h"
#include "base/crypto/base64.h"
#include "host/cli/target.h"

namespace hansa::cli {
namespace {

constexpr io::Duration login_timeout = std::chrono::minutes(1);

// Returns the name under which the file has HOST, or else the default registry.
Result<std::string> named_registry(const Call& call) {
  HANSA_TRY(const std::string text, call.has("HOST") ? Result<std::string>(call.text("HOST")) : default_registry());
  if (text.empty()) return make_error(ErrorCode::invalid, "there is no default registry; add HOST");
  HANSA_TRY(const cloud::Endpoint endpoint, parse_registry(text));
  return registry_name(endpoint);
}

// Returns null if there is no login.
Json user_of_login(const std::string& encoded) {
  const std::string pair = crypto::base64_decode(encoded).value_or("");
  return pair.contains(':') ? Json(pair.substr(0, pair.find(':'))) : Json();
}

Error not_logged_in(const std::string& registry) {
  return make_error(ErrorCode::not_found, "you have not logged in to " + registry + "; see hansa registries list");
}

void warn_about_environment() {
  const std::string registry = environment_value("HANSA_REGISTRY");
  if (!registry.empty()) print_note("hansa: warning: commands use " + registry + " as long as HANSA_REGISTRY is set");
}

Result<void> verify_login(const Remote& remote) {
  HANSA_RETURN_IF_ERROR(Client::on_network(remote)->send({.path = "/v2/", .idle_timeout = login_timeout}));
  return {};
}

Result<void> enter_password(Remote& remote, const std::string& user) {
  if (user.contains(':')) return make_error(ErrorCode::invalid, "a user name cannot contain a colon");
  HANSA_TRY(const std::string password, read_password("password"));
  remote.login = {.encoded = crypto::base64_encode(user + ":" + password), .file = logins_file()};
  auto verified = verify_login(remote);
  if (verified || verified.error().code != ErrorCode::unauthenticated) return verified;
  return make_error(ErrorCode::unauthenticated,
                    registry_name(remote.endpoint) + " refuses this user name and password; nothing was stored");
}

// Tries the login that is stored already. If there is none, or if it is refused, asks on the terminal.
Result<void> find_or_enter_login(Remote& remote) {
  HANSA_RETURN_IF_ERROR(add_docker_login(remote));
  auto verified = verify_login(remote);
  const bool is_anonymous = remote.login.encoded.empty() && remote.tls.certificate_file.empty();
  const bool is_refused = !verified && verified.error().code == ErrorCode::unauthenticated;
  std::string user;
  if ((is_refused || (verified && is_anonymous)) && ::isatty(STDIN_FILENO) == 1) {
    std::fputs(is_refused ? "user name: " : "user name (none to stay anonymous): ", stderr);
    std::getline(std::cin, user);
  }
  if (!user.empty()) return enter_password(remote, user);
  if (!is_refused) return verified;
  return make_error(ErrorCode::unauthenticated, verified.error().message + " --username NAME");
}

// The login of another tool is not copied, so that a password in a key ring never reaches a file.
void remember_in(Json& entry, const Remote& remote) {
  if (!entry.is_object()) entry = Json::object();
  for (const char* known : {"auth", "certFile", "keyFile"}) entry.erase(known);
  if (!remote.login.encoded.empty() && remote.login.file == logins_file()) entry["auth"] = remote.login.encoded;
  if (!remote.tls.ca_files.empty()) entry["caFile"] = absolute_path(remote.tls.ca_files.front());
  if (remote.tls.certificate_file.empty()) return;
  entry["certFile"] = absolute_path(remote.tls.certificate_file);
  entry["keyFile"] = absolute_path(remote.tls.key_file);
}

Result<void> log_in(Call& call) {
  HANSA_TRY(const std::string registry, named_registry(call));
  HANSA_TRY(Remote remote, remembered_remote(registry, tls_files_of(call)));
  if (call.has("--username")) {
    // A remembered certificate would name another user than the one who logs in now.
    remote.tls.certificate_file = call.text("--cert-file");
    remote.tls.key_file = call.text("--key-file");
    HANSA_RETURN_IF_ERROR(enter_password(remote, call.text("--username")));
  } else {
    HANSA_RETURN_IF_ERROR(find_or_enter_login(remote));
  }
  HANSA_RETURN_IF_ERROR(change_logins([&](Json& logins) -> Result<void> {
    remember_in(logins["registries"][registry], remote);
    logins["default"] = registry;
    return {};
  }));
  const Json user = user_of_login(remote.login.encoded);
  std::string how = remote.tls.certificate_file.empty() ? "anonymously" : "with a client certificate";
  if (!user.is_null()) how = fmt::format("as {}, with the login in {}", plain_cell(user), remote.login.file);
  call.print({{"registry", registry}, {"user", user}},
             fmt::format("logged in to {} {}; it is now the default registry", registry, how));
  warn_about_environment();
  return {};
}

Result<void> log_out(Call& call) {
  HANSA_TRY(const std::string registry, named_registry(call));
  bool was_default = false;
  HANSA_RETURN_IF_ERROR(change_logins([&](Json& logins) -> Result<void> {
    if (logins["registries"].erase(registry) == 0) return not_logged_in(registry);
    was_default = json_string(logins, "default") == registry;
    if (was_default) logins.erase("default");
    return {};
  }));
  call.print({{"registry", registry}},
             "logged out of " + registry + (was_default ? "; there is no default registry now" : ""));
  HANSA_TRY(const cloud::Endpoint endpoint, parse_registry(registry));
  if (const auto other = find_docker_login(endpoint.authority); other && !other->encoded.empty()) {
    print_note("hansa: warning: commands still find the login in " + other->file + "; log out with its tool too");
  }
  return {};
}

Result<void> list_registries(Call& call) {
  HANSA_TRY(const Json logins, read_login_file(logins_file()));
  Json rows = Json::array();
  for (const auto& [name, entry] : json_member(logins, "registries").items()) {
    rows.push_back({{"name", name},
                    {"default", name == json_string(logins, "default")},
                    {"user", user_of_login(json_string(entry, "auth"))},
                    {"certFile", json_member(entry, "certFile")}});
  }
  const Columns columns = {{"REGISTRY", FieldName("name")},
                           {"DEFAULT", FieldName("default")},
                           {"USER", FieldName("user")},
                           {"CERTIFICATE", FieldName("certFile")}};
  call.print({{"registries", rows}}, format_table(rows, columns));
  warn_about_environment();
  return {};
}

Result<void> use_registry(Call& call) {
  std::string registry;
  if (call.has("HOST")) {
    HANSA_TRY(registry, named_registry(call));
  }
  const Json chosen = registry.empty() ? Json() : Json(registry);
  HANSA_RETURN_IF_ERROR(change_logins([&](Json& logins) -> Result<void> {
    if (!registry.empty() && !logins["registries"].contains(registry)) return not_logged_in(registry);
    logins["default"] = chosen;
    return {};
  }));
  call.print({{"default", chosen}},
             registry.empty() ? "there is no default registry now" : registry + " is now the default registry");
  warn_about_environment();
  return {};
}

}  // namespace

void add_login_commands(Commands& commands) {
  const Option host = argument("HOST", "HOST[:PORT] or URL of the registry (default: the default registry)").optional();
  const Option json = flag("--json", "Print JSON");
  commands
      .add(Topic::client, "login", "Log in to a registry, and make it the default",
           {host, text_option("-u,--username", "NAME", "The user or robot; its password or API key is read next"),
            flag("--password-stdin", "Read it from standard input, which is the default without a terminal")
                .needs("--username"),
            json})
      .with(tls_options())
      .details(login_help)
      .standalone(log_in);
  commands.add(Topic::client, "logout", "Forget a registry and its login", {host, json}).standalone(log_out);
  Command& registries = commands.add(Topic::client, "registries", "Show or switch the default registry");
  registries.verb("list", "List the registries to which you have logged in", {json}).standalone(list_registries);
  registries.verb("use", "Make one of them the default", {json})
      .exactly_one_of({argument("HOST", "The registry, as in the list").optional(),
                       flag("--none", "Use the default data directory of this machine instead")})
      .standalone(use_registry);
}

}  // namespace hansa::cli
