// `hansa users` manages local users, through the admin socket of a node or through the REST API.
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/io/asio/posix_disk.h"
#include "extensions/users/api/routes.h"
#include "extensions/users/setup/commands.h"
#include "extensions/users/setup/remote_registry.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"
#include "net/cloud/exchange.h"

namespace hansa::cli {
namespace {

constexpr const char* users_help = R"(The server needs http.auth.localUsers. With --registry, a command works from any
machine, with the login that docker stored. Otherwise it asks the server on this machine and needs no login.
Passwords are read from the terminal, or as lines of standard input.

Examples:
  hansa users create root --admin config.json       Make the first administrator, on any node
  hansa users reset-password root config.json       Replace a lost password, on any node
  hansa users create ann --group dev --registry registry.example.org
  hansa users passwd --registry registry.example.org)";

struct UsersArguments {
  CLI::App* command = nullptr;
  std::string config;
  RemoteOptions remote;
  std::string name;
  std::string file;
  std::vector<std::string> added_groups;
  std::vector<std::string> removed_groups;
  bool admin = false;
  bool no_admin = false;
  bool keep_api_keys = false;
  bool json = false;
};

// Sends the requests of the REST API to a registry, or their equivalents to the admin socket.
class UsersClient {
 public:
  static Result<UsersClient> open(const UsersArguments& arguments) {
    UsersClient client;
    if (arguments.remote.registry.empty()) {
      HANSA_TRY(const config::Config config, load_or_default(arguments.config));
      client.root_ = server::node_directory(config);
    } else {
      HANSA_TRY(client.remote_, RemoteRegistry::open(arguments.remote));
    }
    return client;
  }

  Result<Json> list(const std::string& last) {
    if (!remote_) return ask_in_json(root_, "users", {{"verb", "list"}, {"last", last}});
    return remote_->request("GET", std::string(users::users_path) + "?" + cloud::encode_query({{"last", last}}));
  }
  Result<Json> create(const Json& body) { return send("create", "POST", users::users_path, "", body); }
  Result<Json> import_file(const Json& body) { return send("import", "POST", users::imports_path, "", body); }
  Result<Json> get(const std::string& name) { return send("get", "GET", users::users_path, name, nullptr); }
  Result<Json> remove(const std::string& name) { return send("delete", "DELETE", users::users_path, name, nullptr); }
  Result<Json> update(const std::string& name, const Json& body) {
    return send("update", "PATCH", users::users_path, name, body);
  }
  RemoteRegistry& remote() { return *remote_; }  // REQUIRES: --registry was given.

 private:
  Result<Json> send(const char* verb, const char* method, const std::string& path, const std::string& name,
                    const Json& body) {
    if (!remote_) return ask_in_json(root_, "users", {{"verb", verb}, {"name", name}, {"body", body}});
    return remote_->request(method, name.empty() ? path : path + "/" + name, body);
  }

  std::string root_;
  std::unique_ptr<RemoteRegistry> remote_;
};

// A password is never an argument, because every user of the machine can read those.
Result<std::string> read_password(const char* prompt) {
  termios usual{};
  const bool is_terminal = ::tcgetattr(STDIN_FILENO, &usual) == 0;
  if (is_terminal) {
    termios silent = usual;
    silent.c_lflag = (silent.c_lflag & ~tcflag_t{ECHO}) | ECHONL;
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    std::fprintf(stderr, "%s: ", prompt);
  }
  std::string line;
  std::getline(std::cin, line);
  if (is_terminal) ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
  if (line.ends_with('\r')) line.pop_back();
  if (line.empty()) return make_error(ErrorCode::invalid, std::string(prompt) + ": is missing from standard input");
  // JSON would replace the invalid bytes, and another password would be set.
  if (!is_utf8(line)) return make_error(ErrorCode::invalid, std::string(prompt) + ": must be UTF-8");
  return line;
}

Result<std::string> read_new_password() {
  HANSA_TRY(std::string password, read_password("new password"));
  if (::isatty(STDIN_FILENO) == 0) return password;
  HANSA_TRY(const std::string repeated, read_password("new password again"));
  if (repeated != password) return make_error(ErrorCode::invalid, "the passwords differ; nothing was changed");
  return password;
}

Result<void> print_users(UsersClient& client, bool as_json) {
  Json all = Json::array();
  std::string last;
  do {
    HANSA_TRY(const Json page, client.list(last));
    for (const Json& user : json_member(page, "users")) {
      if (user.is_object()) all.push_back(user);
    }
    last = json_string(page, "next");
  } while (!last.empty());
  if (as_json) {
    std::puts(format_json({{"users", std::move(all)}}).c_str());
  } else {
    print_table(all, {{"NAME", "name"},
                      {"ADMIN", "admin"},
                      {"DISABLED", "disabled"},
                      {"SUSPENDED", "suspended"},
                      {"IN HTPASSWD", "inHtpasswd"},
                      {"PASSWORD SET", "passwordSetAt"},
                      {"GROUPS", "groups"}});
  }
  return {};
}

Result<void> import_htpasswd(UsersClient& client, const std::string& file) {
  HANSA_TRY(const std::string text, cloud::read_credential_file_now(*io::asio::posix_disk(), file));
  const Json body = {{"htpasswd", text}};
  if (format_json(body).size() > users::max_request_bytes) {
    return make_error(ErrorCode::too_large,
                      file + ": is larger than " + format_size(users::max_request_bytes) + "; import it in parts");
  }
  HANSA_TRY(const Json answer, client.import_file(body));
  std::printf("created %s, updated %s, and left %s unchanged\n",
              format_count(json_member(answer, "created").size(), "user", "users").c_str(),
              format_count(json_member(answer, "updated").size(), "password", "passwords").c_str(),
              format_count(json_member(answer, "existing").size(), "existing user", "existing users").c_str());
  for (const std::string& name : json_strings(answer, "locked")) {
    std::printf("%s is locked in the file; a local user of this name, if there is one, is disabled\n", name.c_str());
  }
  return {};
}

Result<void> change_own_password(RemoteRegistry& remote, bool keep_api_keys) {
  HANSA_TRY(const std::string current, read_password("current password"));
  HANSA_TRY(const std::string password, read_new_password());
  HANSA_RETURN_IF_ERROR(
      remote.request("PUT", users::own_password_path,
                     {{"currentPassword", current}, {"password", password}, {"keepApiKeys", keep_api_keys}}));
  std::printf("changed the password; now run: docker login %s\n", remote.host().c_str());
  return {};
}

Result<Json> update_rights(UsersClient& client, const UsersArguments& arguments) {
  Json change = Json::object();
  if (arguments.admin || arguments.no_admin) change["admin"] = arguments.admin;
  if (arguments.added_groups.empty() && arguments.removed_groups.empty()) return client.update(arguments.name, change);
  HANSA_TRY(const Json user, client.get(arguments.name));
  std::vector<std::string> groups = json_strings(user, "groups");
  for (const std::string& group : arguments.removed_groups) {
    if (std::erase(groups, group) > 0) continue;
    return make_error(ErrorCode::invalid, "--remove-group: " + arguments.name + " is not in the group " + group);
  }
  groups.insert(groups.end(), arguments.added_groups.begin(), arguments.added_groups.end());
  change["groups"] = groups;
  change["version"] = json_string(user, "version");
  return client.update(arguments.name, change);
}

Result<Json> change_user(UsersClient& client, const std::string& verb, const UsersArguments& arguments) {
  const std::string& name = arguments.name;
  if (verb != "create" && !users::is_user_name(name)) return users::no_such_user(name);
  if (verb == "delete") return client.remove(name);
  if (verb == "update") return update_rights(client, arguments);
  if (verb == "disable" || verb == "enable") return client.update(name, {{"disabled", verb == "disable"}});
  HANSA_TRY(const std::string password, read_new_password());
  if (verb != "create") return client.update(name, {{"password", password}, {"keepApiKeys", arguments.keep_api_keys}});
  return client.create(
      {{"name", name}, {"password", password}, {"groups", arguments.added_groups}, {"admin", arguments.admin}});
}

Result<void> run_users_command(const UsersArguments& arguments) {
  const std::string verb = arguments.command->get_subcommands().front()->get_name();
  HANSA_TRY(UsersClient client, UsersClient::open(arguments));
  if (verb == "list") return print_users(client, arguments.json);
  if (verb == "import") return import_htpasswd(client, arguments.file);
  if (verb == "passwd") return change_own_password(client.remote(), arguments.keep_api_keys);
  HANSA_TRY(const Json user, change_user(client, verb, arguments));
  const std::string done = verb == "reset-password" ? "reset the password of" : verb + "d";
  std::printf("%s %s\n", done.c_str(), arguments.name.c_str());
  if (json_flag(user, "disabled") && verb != "disable" && verb != "delete") {
    std::printf("warning: the user is %s and cannot log in; run `hansa users enable %s`\n",
                json_flag(user, "suspended") ? "suspended by a restore" : "disabled", arguments.name.c_str());
  }
  if (json_flag(user, "inHtpasswd")) std::puts("The htpasswd file also has this name, and decides about its logins.");
  return {};
}

void define_users_command(CLI::App& app, UsersArguments& arguments) {
  arguments.command = app.add_subcommand("users", "Manage the users that the registry keeps in its metadata");
  arguments.command->footer(users_help)->require_subcommand(1);
  const auto add_target = [&](CLI::App* verb) {
    CLI::Option* const registry = add_remote_options(*verb, arguments.remote);
    verb->add_option("CONFIG", arguments.config, "Configuration file of the running server")->excludes(registry);
    return verb;
  };
  const auto add_verb = [&](const char* name, const char* description) {
    CLI::App* const verb = arguments.command->add_subcommand(name, description);
    verb->add_option("NAME", arguments.name, "Name of the user")->required();
    return add_target(verb);
  };
  const char* const keep_help = "Do not revoke the user's API keys";
  add_target(arguments.command->add_subcommand("list", "List the users"))
      ->add_flag("--json", arguments.json, "Print JSON");
  CLI::App* const create = add_verb("create", "Create a user");
  create->add_flag("--admin", arguments.admin, "Make the user an administrator");
  create->add_option("--group", arguments.added_groups, "A group of the user")->allow_extra_args(false);
  auto* const what = add_verb("update", "Change a user's groups and rights")->add_option_group("What to change");
  CLI::Option* const admin = what->add_flag("--admin", arguments.admin, "Make the user an administrator");
  what->add_flag("--no-admin", arguments.no_admin, "Make the user an ordinary one")->excludes(admin);
  what->add_option("--add-group", arguments.added_groups, "A group to join")->allow_extra_args(false);
  what->add_option("--remove-group", arguments.removed_groups, "A group to leave")->allow_extra_args(false);
  what->require_option(1, 0);
  add_verb("disable", "End a user's sessions, and refuse the password and the API keys");
  add_verb("enable", "Accept a disabled user's password and API keys again");
  add_verb("reset-password", "Set a user's password, end the sessions and revoke the API keys")
      ->add_flag("--keep-api-keys", arguments.keep_api_keys, keep_help);
  add_verb("delete", "Delete a user with all sessions and API keys");
  CLI::App* const from_file = arguments.command->add_subcommand("import", "Create the users of an htpasswd file");
  from_file->add_option("FILE", arguments.file, "The htpasswd file")->required();
  add_target(from_file);
  CLI::App* const own = arguments.command->add_subcommand("passwd", "Change your own password");
  add_remote_options(*own, arguments.remote)->required();
  own->add_flag("--keep-api-keys", arguments.keep_api_keys, keep_help);
}

}  // namespace

void add_users_command(Commands& commands) {
  commands.add(define_users_command, [](const UsersArguments& arguments) {
    const auto done = run_users_command(arguments);
    return done ? 0 : fail(done.error());
  });
}

}  // namespace hansa::cli
