// Connects local users to the authentication chain and the routes.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "extensions/accounts/node_part.h"
#include "extensions/accounts/setup/account_service.h"
#include "extensions/users/api/routes.h"
#include "extensions/users/file_follower.h"
#include "extensions/users/login.h"
#include "extensions/users/operations.h"
#include "extensions/users/setup/commands.h"
#include "host/api/admin/openapi.h"
#include "host/config/feature.h"
#include "host/server/data_directory.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::config {
namespace {

// The key http.auth.localUsers. It is stored in Auth::local_users.

void read_users_feature(const Keys& file, Config& config) {
  const Keys in = file.at("http.auth");
  in.bind(config.http.auth.local_users, "localUsers", "false",
          "Keeps users and their passwords in the metadata (not in zot)");
}

void check_users_feature(const ValidFile& file) {
  const Auth& logins = file.config.http.auth;
  if (!logins.local_users || logins.htpasswd.empty()) return;
  file.in.object("http").object("auth").note(
      "htpasswd",
      "removing a line disables the local user who was imported from it; to move one user out of the file, run "
      "`hansa users enable` afterwards");
}

constinit const Feature users_feature{read_users_feature, check_users_feature};

}  // namespace
}  // namespace hansa::config

namespace hansa::server {
namespace {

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
    follower_.note(settings.users);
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
    call_and_wait(executor, [&] {
      scope_.emplace(executor).spawn("follow the htpasswd file", follower_.run(host_.node.catalog()));
    });
  }

  void stop() override {
    if (!scope_) return;
    close_and_wait(host_.loops.executor(0), *scope_);
    io::asio::run_and_wait(host_.loops.executor(0), follower_.flush());
  }

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    const bool enabled = config.http.auth.local_users;
    std::ranges::move(users::routes(management_, accounts_.browser_sessions(), enabled),
                      std::back_inserter(endpoints.routes));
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

void add_users_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(list_users, create_user, get_user, change_user, delete_user, import_users, change_own_password);
}

}  // namespace

extern const ExtensionType users_extension{.feature = &config::users_feature,
                                           .make = make_extension<LocalUsers>,
                                           .add_commands = cli::add_users_command,
                                           .add_operations = add_users_operations};

}  // namespace hansa::server
