// Connects local users to the chain, the routes and the admin socket.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "extensions/accounts/node_part.h"
#include "extensions/accounts/setup/account_service.h"
#include "extensions/users/api/routes.h"
#include "extensions/users/file_follower.h"
#include "extensions/users/login.h"
#include "extensions/users/setup/commands.h"
#include "extensions/users/setup/config.h"
#include "host/server/data_directory.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

// `request` is {"verb", "name", "last", "body"}, with the body of the HTTP API.
io::Task<Result<Json>> run_users_verb(users::Management& management, const Json& request) {
  const accounts::Actor actor{.identity = {}, .address = auth::admin_socket_address};
  const std::string verb = json_string(request, "verb");
  const std::string name = json_string(request, "name");
  const Json& body = json_member(request, "body");
  if (verb == "list") co_return co_await management.list({.after = json_string(request, "last")});
  if (verb == "create") {
    HANSA_CO_TRY(users::NewUser user, users::parse_new_user(body));
    co_return co_await management.create(std::move(user), actor);
  }
  if (verb == "import") {
    HANSA_CO_TRY(users::PasswordHashes hashes, users::parse_import(body));
    co_return co_await management.import_hashes(std::move(hashes), actor);
  }
  if (!users::is_user_name(name)) co_return users::no_such_user(name);
  if (verb == "get") co_return co_await management.get(name);
  if (verb == "delete") co_return co_await management.remove(name, "", actor);
  if (verb != "update") co_return make_error(ErrorCode::invalid, "this server does not know the request");
  HANSA_CO_TRY(users::Change change, users::parse_change(body));
  co_return co_await management.update(name, std::move(change), actor);
}

// `management` is null without http.auth.localUsers.
io::Task<Result<std::string>> answer_users_request(users::Management* management, std::string line) {
  if (management == nullptr) {
    co_return make_error(ErrorCode::invalid, "this server has no local users; set http.auth.localUsers and restart it");
  }
  const Json request = parse_json(line);
  if (!request.is_object()) co_return make_error(ErrorCode::invalid, "the request is malformed or too long");
  HANSA_CO_TRY(const Json answer, co_await run_users_verb(*management, request));
  co_return format_json(answer);
}

class LocalUsers final : public Extension {
 public:
  explicit LocalUsers(Host& host)
      : host_(host),
        accounts_(*host.services.get<AccountService*>()),
        management_({.catalog = host.node.catalog(),
                     .file = host.users,
                     .random = host.random,
                     .log = host.log,
                     .audit = host.audit,
                     .sources = [this] { return accounts_.sources(); }}) {}

  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& settings) override {
    if (!config.http.auth.local_users) return {};
    if (!follows_file_) HANSA_RETURN_IF_ERROR(follower_.load(node_directory(config)));
    follows_file_ = true;
    if (settings.users) follower_.note(*settings.users);
    const api::UserSources sources = accounts_.user_sources(config.http, settings);
    // The chain passes every password that the file refuses on to LocalLogin, which refuses it too, so that all
    // refusals take the same time.
    const users::SharedNames shared{
        .of_file = std::exchange(settings.directory_has_local_names, true),
        .of_local_users = sources.are_linked(accounts::local_origin, accounts::ldap_origin)};
    const auto login =
        std::make_shared<users::LocalLogin>(accounts::of(host_.node).reader(), host_.users, follower_, sources, shared);
    // LocalLogin is the first verifier, because the LDAP server must not receive the passwords of local users.
    settings.verifiers.insert(settings.verifiers.begin(), login);
    settings.stored_users = login;
    return {};
  }

  void commit_logins() override {
    if (!follows_file_) return;
    io::Executor& executor = host_.loops.executor(0);
    call_and_wait(executor, [&] { follower_.wake(); });
    if (scope_) return;
    io::asio::run_and_wait(executor, follower_.flush());
    call_and_wait(executor, [&] { scope_.emplace(executor).spawn("follow the htpasswd file", follower_.run()); });
  }

  void stop() override {
    if (!scope_) return;
    close_and_wait(host_.loops.executor(0), *scope_);
    io::asio::run_and_wait(host_.loops.executor(0), follower_.flush());
  }

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    const bool enabled = config.http.auth.local_users;
    endpoints.verbs["users"] = std::bind_front(answer_users_request, enabled ? &management_ : nullptr);
    if (!enabled) return {};
    std::ranges::move(users::routes(management_, accounts_.browser_sessions()), std::back_inserter(endpoints.routes));
    return {};
  }

 private:
  Host& host_;
  AccountService& accounts_;
  users::Management management_;
  users::FileFollower follower_{management_, host_.disk, host_.log};
  bool follows_file_ = false;  // True once `follower_` is loaded.
  std::optional<io::TaskScope> scope_;
};

}  // namespace

extern const ExtensionType users_extension{
    .feature = &config::users_feature, .make = make_extension<LocalUsers>, .add_commands = cli::add_users_command};

}  // namespace hansa::server
