#include "extensions/namespaces/actors.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "registry/auth/admission.h"

namespace hansa::namespaces {
namespace {

bool logged_in_by(const auth::Actor& actor, auth::Method method) {
  return actor.method == auth::to_string(method);
}

io::Task<auth::Verdict> login_of_robot_actor(const Ports& ports, const auth::Actor& actor) {
  auth::Identity named{.user = actor.user, .groups = {}, .method = auth::Method::robot, .credential = actor.credential};
  if (actor.method.empty()) {
    const std::string key = std::string(accounts::keys::robot_prefix) + actor.user.substr(auth::robot_prefix.size());
    HANSA_CO_TRY(auto view, ports.catalog.snapshot());
    HANSA_CO_TRY(const auto robot, catalog::find_record<accounts::RobotRecord>(view, key));
    if (robot) named.credential = robot->secret_id;
  }
  co_return co_await ports.directory.robot_resolver().resolve(named);
}

io::Task<auth::Verdict> login_of_person(const People& people, const auth::Actor& actor) {
  const std::string field = "actor";
  auto found = co_await people.find(actor.user, actor.source, field, field);
  if (!found && found.error().code != ErrorCode::invalid) co_return found.error();
  if (found && !found->subject.empty() && !actor.subject.empty() && found->subject != actor.subject) {
    co_return auth::unauthenticated_error("the name now belongs to another user");
  }
  const bool lists_users = actor.source.empty() || actor.source == accounts::local_origin ||
                           actor.source == accounts::htpasswd_origin || actor.source == accounts::ldap_origin;
  if (!lists_users && std::ranges::count(people.user_sources(), actor.source) > 0) {
    // Such a source cannot be asked, and its user may never have logged in at this site.
    std::vector<std::string> groups = actor.groups;
    if (found && api::is_provider(actor.source))  // The groups of certificates and workloads are not stored.
      std::erase_if(groups, [&](const auto& group) { return std::ranges::count(found->identity.groups, group) == 0; });
    found = auth::Login{.identity = {.user = actor.user, .groups = std::move(groups), .method = auth::Method::session},
                        .subject = actor.subject,
                        .origin = actor.source};
  }
  if (!found) co_return auth::unauthenticated_error("there is no such user");
  if (lists_users && !actor.password.empty() && actor.password != found->password_fingerprint) {
    co_return auth::unauthenticated_error(
        actor.source == accounts::htpasswd_origin
            ? "the password has been replaced, or the htpasswd files have different lines for the user"
            : "the password has been replaced");
  }
  HANSA_CO_TRY(const std::string refusal, people.refusal_of(*found));
  if (!refusal.empty()) co_return auth::unauthenticated_error(refusal);
  co_return *std::move(found);
}

// Returns the login that the actor would have now.
io::Task<auth::Verdict> login_of_actor(const Ports& ports, const Configured& configured, const auth::Actor& actor) {
  const auth::AuthSettings& logins = configured.logins;
  auth::Login login{.identity = {.user = actor.user, .groups = {}, .credential = actor.credential}};
  if (logged_in_by(actor, auth::Method::bearer)) {  // The token server has decided, which holds outside namespaces.
    if (!logins.token_service) co_return auth::unauthenticated_error("no token server is configured");
    login.rights = auth::Rights::replaced;
    login.policy = auth::allow_everything();
    co_return login;
  }
  if (actor.user.empty()) {
    if (auth::admits_anonymous(logins, {})) co_return login;
    co_return auth::unauthenticated_error("a login is required");
  }
  if (!auth::namespace_of_robot(actor.user).empty() &&
      (actor.method.empty() || logged_in_by(actor, auth::Method::robot))) {
    co_return co_await login_of_robot_actor(ports, actor);
  }
  if (logged_in_by(actor, auth::Method::api_key)) {
    if (!logins.resolver) co_return std::nullopt;
    login.identity.method = auth::Method::api_key;
    co_return co_await logins.resolver->resolve(login.identity);
  }
  if (logged_in_by(actor, auth::Method::local) && !actor.credential.empty() && logins.stored_users) {
    HANSA_CO_TRY(const auto account,
                 ports.catalog.read(catalog::find_record<accounts::UserRecord>, accounts::keys::user(actor.user)));
    const accounts::Binding* const user = account ? account->enabled_local_user() : nullptr;
    if (user == nullptr || accounts::shared_stamp(user->login_stamp) != accounts::shared_stamp(actor.credential))
      co_return std::nullopt;
    login.password_fingerprint = user->login_stamp;
    co_return co_await logins.stored_users->refresh(login);
  }
  co_return co_await login_of_person(configured.people, actor);
}

}  // namespace

io::Task<Result<std::string>> Actors::objection(auth::Actor actor, auth::Action action, oci::RepositoryName repository,
                                                std::string reference) {
  const auto configured = ports_.configured();
  HANSA_CO_TRY(const auto current, co_await ports_.directory.current(std::nullopt));
  auth::Verdict login = co_await login_of_actor(ports_, *configured, actor);
  if (login && *login && configured->logins.stored_users) {
    const Result<void> valid = co_await configured->logins.stored_users->check_not_ended(**login);
    if (!valid) login = valid.error();
  }
  if (!login && login.error().code != ErrorCode::unauthenticated) co_return login.error();
  if (!login) co_return login.error().message;
  if (!*login) co_return std::string("the user or the credential has been removed, disabled or replaced");
  auth::Credentials request;
  request.facts = [&] {
    return auth::RequestFacts{.time = ports_.catalog.wall_time(),
                              .method = action == auth::Action::remove ? "DELETE" : "PUT",
                              .references = {reference}};
  };
  const auth::Admission admitted = auth::admit(configured->logins, request, **std::move(login), current.table);
  if (admitted.access.may(action, repository)) co_return std::string();
  co_return fmt::format("the permission \"{}\" is missing", auth::to_string(action));
}

}  // namespace hansa::namespaces
