// `hansa users` manages local users.
#include <fmt/core.h>
#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

#include "base/io/asio/posix_disk.h"
#include "extensions/users/operations.h"
#include "extensions/users/setup/commands.h"
#include "host/cli/commands.h"
#include "net/cloud/exchange.h"

namespace hansa::cli {
namespace {

constexpr const char* users_help = R"(The server needs http.auth.localUsers; see docs/how-to/manage-users.md.
Passwords are read from the terminal, or as lines of standard input.

Examples:
  hansa users create root --admin config.json       Make the first administrator, on any node
  hansa users reset-password root config.json       Replace a lost password, on any node
  hansa users create ann --group dev --registry registry.example.org
  hansa users passwd --registry registry.example.org)";

Result<std::string> read_new_password() {
  HANSA_TRY(std::string password, read_password("new password"));
  if (::isatty(STDIN_FILENO) != 0) {
    HANSA_TRY(const std::string repeated, read_password("new password again"));
    if (repeated != password) return make_error(ErrorCode::invalid, "the passwords differ; nothing was changed");
  }
  return password;
}

// Returns a function that prints "DONE NAME", and warns if the user is not in the state that this suggests.
auto user_printer(std::string done, bool ends_access = false) {
  return [done = std::move(done), ends_access](const answers::User& user) {
    print_line(done + " " + user.name);
    if (user.disabled && !ends_access) {
      print_line(fmt::format("warning: the user is {} and cannot log in; run `hansa users enable {}`",
                             user.suspended ? "suspended by a restore" : "disabled", user.name));
    }
    if (user.in_htpasswd) print_line("The htpasswd file also has this name, and decides about its logins.");
  };
}

Result<void> send_user_change(Call& call, const users::Change& change, std::string done) {
  return call.perform(operations::change_user, {call.text("NAME"), change},
                      user_printer(std::move(done), change.disabled == true));
}

Result<void> list_local_users(Call& call) {
  return call.list(request_for(operations::list_users), &answers::UserPage::users,
                   {{"NAME", &answers::User::name},
                    {"ADMIN", &answers::User::admin},
                    {"DISABLED", &answers::User::disabled},
                    {"SUSPENDED", &answers::User::suspended},
                    {"IN HTPASSWD", &answers::User::in_htpasswd},
                    {"PASSWORD SET", &answers::User::password_set_at},
                    {"GROUPS", &answers::User::groups}});
}

Result<void> create_local_user(Call& call) {
  HANSA_TRY(auto user, call.request<requests::NewUser>());
  HANSA_TRY(user.password, read_new_password());
  return call.perform(operations::create_user, user, user_printer("created"));
}

Result<void> update_user_rights(Call& call) {
  users::Change change;
  if (call.has("--admin") || call.has("--no-admin")) change.admin = call.has("--admin");
  if (call.has("--add-group") || call.has("--remove-group")) {
    HANSA_TRY(const auto user, call.ask(operations::get_user, {call.text("NAME")}));
    std::vector<std::string> groups = user.groups;
    for (const std::string& group : call.texts("--remove-group")) {
      if (std::erase(groups, group) > 0) continue;
      return make_error(ErrorCode::invalid, "--remove-group: " + call.text("NAME") + " is not in the group " + group);
    }
    for (const std::string& group : call.texts("--add-group")) groups.push_back(group);
    change.groups = groups;
    change.version = user.version;
  }
  return send_user_change(call, change, "updated");
}

Result<void> set_user_disabled(bool disabled, Call& call) {
  return send_user_change(call, {.disabled = disabled}, disabled ? "disabled" : "enabled");
}

Result<void> reset_user_password(Call& call) {
  HANSA_TRY(const std::string password, read_new_password());
  return send_user_change(call, {.password = password, .keep_api_keys = call.has("--keep-api-keys")},
                          "reset the password of");
}

Result<void> import_htpasswd(Call& call) {
  const std::string file = call.text("FILE");
  HANSA_TRY(const std::string text, cloud::read_credential_file_now(*io::asio::posix_disk(), file));
  const requests::UserImport request{text};
  if (encode_fields(request).size() > users::max_request_bytes) {
    return make_error(ErrorCode::too_large,
                      file + ": is larger than " + format_size(users::max_request_bytes) + "; import it in parts");
  }
  return call.perform(operations::import_users, request, [](const answers::ImportedUsers& answer) {
    print_line(fmt::format("created {}, updated {}, and left {} unchanged",
                           format_count(answer.created.size(), "user", "users"),
                           format_count(answer.updated.size(), "password", "passwords"),
                           format_count(answer.existing.size(), "existing user", "existing users")));
    for (const std::string& name : answer.locked) {
      print_line(name + " is locked in the file; a local user of this name, if there is one, is disabled");
    }
  });
}

Result<void> send_own_password(Call& call) {
  HANSA_TRY(const Client* const client, call.client());
  if (client->registry().empty()) {
    return make_error(ErrorCode::invalid,
                      "this needs your login; give --registry, or use `hansa users reset-password`");
  }
  requests::OwnPassword request{.keep_api_keys = call.has("--keep-api-keys")};
  HANSA_TRY(request.current_password, read_password("current password"));
  HANSA_TRY(request.password, read_new_password());
  return call.perform(operations::change_own_password, request,
                      "changed the password; now run: hansa login " + client->registry());
}

}  // namespace

void add_users_command(Commands& commands) {
  const Option name = argument("NAME", "Name of the user");
  const Option admin = flag("--admin", "Make the user an administrator").field(&requests::NewUser::admin);
  const Option keep_keys = flag("--keep-api-keys", "Do not revoke the user's API keys");
  Command& command = commands.add(Topic::access, "users", "Manage the users that the registry keeps in its metadata");
  command.details(users_help);
  command.verb("list", "List the users").anywhere(list_local_users);
  command.verb("create", "Create a user", {Option(name).field(&requests::NewUser::name), admin})
      .with({text_option("--group", "GROUP", "A group of the user").repeated().field(&requests::NewUser::groups)})
      .anywhere(create_local_user);
  command.verb("update", "Change a user's groups and rights", {name})
      .at_least_one_of({admin, flag("--no-admin", "Make the user an ordinary one").excludes("--admin"),
                        text_option("--add-group", "GROUP", "A group to join").repeated(),
                        text_option("--remove-group", "GROUP", "A group to leave").repeated()})
      .anywhere(update_user_rights);
  command.verb("disable", "End a user's sessions, and refuse the password and the API keys", {name})
      .anywhere(std::bind_front(set_user_disabled, true));
  command.verb("enable", "Accept a disabled user's password and API keys again", {name})
      .anywhere(std::bind_front(set_user_disabled, false));
  command.verb("reset-password", "Set a user's password, end the sessions and revoke the API keys", {name, keep_keys})
      .anywhere(reset_user_password);
  command.verb("delete", "Delete a user with all sessions and API keys", {name}).anywhere([](Call& call) {
    return call.perform(operations::delete_user, {call.text("NAME")}, user_printer("deleted", true));
  });
  command.verb("import", "Create the users of an htpasswd file", {argument("FILE", "The htpasswd file")})
      .details("It also updates the passwords of an earlier import, and disables the users whose lines are locked.")
      .anywhere(import_htpasswd);
  command.verb("passwd", "Change your own password", {keep_keys})
      .details("It needs a login to a registry, and reads the current password first.")
      .anywhere(send_own_password);
}

}  // namespace hansa::cli
