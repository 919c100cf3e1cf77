#include "registry/auth/chain.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/clients.h"
#include "base/strings.h"
#include "registry/auth/admission.h"
#include "registry/auth/basic.h"
#include "registry/auth/htpasswd_verifier.h"
#include "registry/auth/own_tokens.h"
#include "registry/auth/password_method.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {
namespace {

// Returns true if the request has an Authorization field that is not empty. Some clients send "Basic Og==", an empty
// user and password, when they have no credentials.
bool has_authorization(const Credentials& credentials) {
  return credentials.authorization && !credentials.authorization->empty() && *credentials.authorization != "Basic Og==";
}

// Decides when a caller without credentials is challenged, and with which WWW-Authenticate value (RFC 7617, RFC 6750
// section 3, and the distribution project's token specification). Pure functions.

// What these decisions depend on.
struct AdmissionRules {
  const AuthSettings& settings;
  const NamespaceTable* namespaces;  // May be null.

  bool has_namespaces() const { return namespaces != nullptr && !namespaces->empty(); }
  bool has_public_namespace() const { return namespaces != nullptr && namespaces->has_public(); }
  bool has_passwords() const { return settings.has_passwords() || has_namespaces(); }  // Robots have some.
  bool admits_anonymous_to(const Resource& target) const {
    return has_public_namespace() || admits_anonymous(settings, target);
  }
  // Returns true if some rights are granted anonymously and others only after a login.
  bool is_mixed() const {
    if (has_public_namespace()) return true;
    const auto& policy = settings.policy;
    return policy && policy->admits_anonymous() && (!policy->only_anonymous() || has_namespaces());
  }
};

// Returns true if an anonymous request gets 401 although the policy admits it, because the client would otherwise never
// send the login that it has. This concerns the /v2/ ping under a policy that mixes anonymous and authenticated rights.
bool must_be_asked_to_log_in(const AdmissionRules& rules, const Credentials& credentials) {
  const AuthSettings& settings = rules.settings;
  const bool ping = credentials.target.kind == Resource::Kind::ping;
  // A client that has a password would ask for the catalog anonymously and get an incomplete list without noticing.
  const bool catalog = credentials.target.kind == Resource::Kind::catalog && settings.own_token_service;
  if ((!ping && !catalog) || !rules.is_mixed()) return false;
  if (settings.token_service) return ping && !credentials.from_ui;
  return rules.has_passwords() && oci::has_quirk(credentials.user_agent, oci::ClientQuirk::logs_in_by_ping);
}

// Returns true if a request without any credentials goes on to the policy.
bool passes_without_credentials(const AdmissionRules& rules, const Credentials& credentials) {
  const Resource& target = credentials.target;
  // A public namespace must not change how the clients of all others find out that they have to log in.
  const bool probes = target.kind == Resource::Kind::ping || target.kind == Resource::Kind::catalog;
  const bool admitted = probes ? admits_anonymous(rules.settings, target) : rules.admits_anonymous_to(target);
  return admitted && !must_be_asked_to_log_in(rules, credentials);
}

bool has_bearer_token(const Credentials& credentials) {
  return credentials.authorization && after_scheme(*credentials.authorization, "bearer");
}

// After a Basic challenge, these clients would demand a password even for public images. With a token they need none.
bool uses_own_tokens(const AdmissionRules& rules, const Credentials& credentials) {
  if (!rules.settings.own_token_service || !rules.has_passwords() || !rules.is_mixed()) return false;
  return has_authorization(credentials) ? has_bearer_token(credentials) : must_be_asked_to_log_in(rules, credentials);
}

std::string challenge_for(const AdmissionRules& rules, const Credentials& credentials, Refusal refusal) {
  const AuthSettings& settings = rules.settings;
  if (!settings.token_service && !uses_own_tokens(rules, credentials)) {
    return "Basic realm=" + auth::quoted(settings.realm);
  }
  const TokenService& service = settings.token_service ? *settings.token_service : *settings.own_token_service;
  std::string value = "Bearer realm=" + auth::quoted(service.realm_at(credentials.external_url)) +
                      ",service=" + auth::quoted(service.service);
  // zot names an empty scope too, but the parser of several Python clients refuses an empty value.
  if (const std::string scope = scope_for(credentials.target); !scope.empty()) {
    value += ",scope=" + auth::quoted(scope);
  }
  if (refusal == Refusal::scope) value += R"(,error="insufficient_scope")";
  if (refusal == Refusal::credentials && has_bearer_token(credentials)) value += R"(,error="invalid_token")";
  return value;
}

std::optional<std::string_view> bearer_token_of(const Credentials& credentials) {
  return credentials.authorization ? after_scheme(*credentials.authorization, "bearer") : std::nullopt;
}

bool has_own_token(const Credentials& credentials) {
  return bearer_token_of(credentials).value_or("").starts_with(token_prefix);
}

// Returns the password of the request if it has the form of one of Hansa's own tokens.
std::optional<std::string> own_token_in_password(const Credentials& credentials) {
  const auto sent = decode_basic(*credentials.authorization);
  // A token that was read from a file often ends with a line break.
  const std::string_view password = sent ? strings::trim(sent->password) : std::string_view();
  return key_id_of_token(password) ? std::optional(std::string(password)) : std::nullopt;
}

// Compares the encoded form of robot_prefix, so that other passwords are not decoded twice.
bool names_robot(const Credentials& credentials) {
  return after_scheme(*credentials.authorization, "basic").value_or("").starts_with("cm9ib3Qv");
}

std::vector<std::shared_ptr<PasswordVerifier>> verifiers_in_order(std::shared_ptr<PasswordVerifier> htpasswd,
                                                                  const AuthSettings& settings) {
  auto all = settings.verifiers;
  if (htpasswd) all.insert(all.begin(), std::move(htpasswd));
  return all;
}

}  // namespace

class Chain::Methods {
 public:
  Methods(const Chain& chain, AuthSettings from, std::shared_ptr<HtpasswdVerifier> file)
      : settings(std::move(from)),
        htpasswd(settings.users ? file : nullptr),
        htpasswd_history(std::move(file)),
        tokens(settings, htpasswd.get(), chain.clock_),
        passwords_(verifiers_in_order(htpasswd, settings), chain.clock_, chain.key_, chain.audit_,
                   settings.stored_users, &chain) {}

  io::Task<Result<Admission>> authenticate(const Credentials& credentials) {
    if (credentials.several) co_return unauthenticated_error("there is more than one Authorization field");
    Proof proof;
    if (settings.has_methods()) {
      auto proving = has_own_token(credentials) ? by_own_token(credentials) : by_login(credentials);
      HANSA_CO_TRY(proof, co_await std::move(proving));
      if (settings.stored_users) HANSA_CO_RETURN_IF_ERROR(co_await settings.stored_users->check_not_ended(proof.login));
    } else {
      HANSA_CO_RETURN_IF_ERROR(check_logins_not_required());
    }
    TablePtr namespaces;
    if (may_have_namespaces(credentials, proof.login)) {
      HANSA_CO_TRY(namespaces, co_await namespaces_for(credentials, proof.login));
    }
    if (auto awaiting = namespaces ? namespaces->awaiting(proof.login) : std::vector<std::string>();
        !awaiting.empty()) {
      if (co_await settings.namespaces->bind_pending(proof.login, std::move(awaiting))) {
        proof.login.barrier.reset();  // It is older than the new roles.
        HANSA_CO_TRY(namespaces, co_await namespaces_for(credentials, proof.login));
      }
    }
    if (settings.has_methods())
      HANSA_CO_RETURN_IF_ERROR(check_admissible({settings, namespaces.get()}, credentials, proof));
    Admission admission = admit(settings, credentials, std::move(proof.login), namespaces, std::move(proof.scope));
    if (starts_session(credentials, admission)) {
      HANSA_CO_TRY(admission.set_cookies, co_await settings.sessions->start(admission.login, credentials));
    }
    co_return admission;
  }

  TablePtr known_namespaces() const { return settings.namespaces != nullptr ? settings.namespaces->known() : nullptr; }

  const AuthSettings settings;
  const std::shared_ptr<HtpasswdVerifier> htpasswd;  // May be null.
  // Like `htpasswd`, but an empty file stands for a removed section, so that the names which leave are remembered.
  const std::shared_ptr<HtpasswdVerifier> htpasswd_history;
  const OwnTokens tokens;

 private:
  struct Proof {
    Login login = {};                                   // May be anonymous.
    std::shared_ptr<const TokenScope> scope = nullptr;  // Of one of Hansa's own tokens that names a user.
  };

  Result<void> check_logins_not_required() const {
    if (!settings.logins_required || !settings.logins_required()) return {};
    return make_error(ErrorCode::unavailable, Subject::request,
                      "this node has no http.auth, but its registry requires logins, because it has had them; restore "
                      "that section, or run hansa auth allow-anonymous");
  }

  // Sessions and keys check their owners themselves, and the name in a token server's token is only a label.
  bool is_from_other_source(const Login& login) const {
    const Method method = settings.names ? login.identity.method : Method::anonymous;
    return method == Method::ldap || method == Method::certificate || method == Method::workload;
  }

  // Returns true if the request must see every acknowledged change, also that there is a first namespace. The answer to
  // docker's ping says how it logs in for all that follows.
  bool needs_current_namespaces(const Credentials& credentials, const Login& login) const {
    if (!credentials.target.operational) return settings.has_methods();
    return settings.has_methods() && credentials.target.kind == Resource::Kind::ping && login.identity.anonymous() &&
           oci::has_quirk(credentials.user_agent, oci::ClientQuirk::logs_in_by_ping);
  }

  bool may_have_namespaces(const Credentials& credentials, const Login& login) const {
    if (settings.namespaces == nullptr) return false;
    return needs_current_namespaces(credentials, login) ? !settings.namespaces->are_unused()
                                                        : !settings.namespaces->were_unused_recently();
  }

  // Stores the barrier that it passes in `login`.
  io::Task<Result<TablePtr>> namespaces_for(const Credentials& credentials, Login& login) const {
    Namespaces& namespaces = *settings.namespaces;
    const bool operational = credentials.target.operational;
    if (!needs_current_namespaces(credentials, login)) {
      Result<TablePtr> recent = co_await namespaces.recent();
      if (operational) co_return recent ? *std::move(recent) : namespaces.known();
      // A node without logins pays for barriers only once its view has a namespace.
      if (!recent || *recent == nullptr) co_return recent;
    }
    Result<Namespaces::Current> current = co_await namespaces.current(login.barrier);
    if (!current && operational) co_return namespaces.known();
    if (!current) co_return std::move(current).error();
    login.barrier = current->barrier;
    co_return std::move(current->table);
  }

  static Result<void> check_admissible(const AdmissionRules& rules, const Credentials& credentials,
                                       const Proof& proof) {
    const Identity& caller = proof.login.identity;
    if (!caller.anonymous() || proof.login.rights == Rights::replaced) {
      const bool may_have_any_name = caller.method == Method::robot || proof.login.rights == Rights::replaced;
      if (may_have_any_name || !rules.has_namespaces()) return {};
      if (rules.namespaces->find(namespace_of_robot(caller.user)) == nullptr) return {};
      return unauthenticated_error("the name is reserved for a robot");
    }
    if (has_own_token(credentials)) {
      if (rules.admits_anonymous_to(credentials.target)) return {};
      return unauthenticated_error("the token is anonymous");
    }
    if (passes_without_credentials(rules, credentials)) return {};
    return unauthenticated_error("no credentials were sent").with_cause(ErrorCause::no_credentials);
  }

  io::Task<Result<Proof>> by_login(const Credentials& credentials) {
    if (has_authorization(credentials)) {
      HANSA_CO_TRY(std::optional<Login> login, co_await by_authorization(credentials));
      if (login && is_from_other_source(*login)) HANSA_CO_RETURN_IF_ERROR(co_await settings.names->claim(*login));
      if (login) co_return Proof{.login = *std::move(login)};
    }
    HANSA_CO_TRY(std::optional<Login> login, co_await by_cookie_or_certificate(credentials));
    if (login) co_return Proof{.login = *std::move(login)};
    if (has_authorization(credentials)) co_return unauthenticated_error("no method accepts this authentication scheme");
    co_return Proof{};
  }

  io::Task<Result<Proof>> by_own_token(const Credentials& credentials) {
    HANSA_CO_TRY(TokenLogin token, co_await tokens.check(*bearer_token_of(credentials), credentials));
    if (is_from_other_source(token.login)) HANSA_CO_RETURN_IF_ERROR(co_await settings.names->claim(token.login));
    if (!token.login.identity.anonymous()) co_return Proof{std::move(token.login), std::move(token.scope)};
    // An anonymous token shows only that the client has been asked to log in. It neither grants nor limits anything.
    HANSA_CO_TRY(std::optional<Login> login, co_await by_cookie_or_certificate(credentials));
    co_return Proof{.login = std::move(login).value_or(Login{})};
  }

  io::Task<Verdict> by_authorization(const Credentials& credentials) {
    if (const auto password = settings.workloads ? own_token_in_password(credentials) : std::nullopt) {
      HANSA_CO_TRY(TokenLogin token, co_await tokens.check(*password, credentials));
      if (!token.login.exchange) co_return unauthenticated_error("only a workload can use a token as its password");
      co_return std::move(token.login);
    }
    if (settings.namespaces != nullptr && names_robot(credentials)) {
      Verdict verdict = co_await settings.namespaces->robots().authenticate(credentials);
      if (!verdict || *verdict) co_return verdict;
    }
    if (settings.token_methods.empty() || !bearer_token_of(credentials)) {
      co_return co_await passwords_.authenticate(credentials);
    }
    for (const auto& method : settings.token_methods) {
      Verdict verdict = co_await method->authenticate(credentials);
      if (!verdict || *verdict) co_return verdict;
    }
    co_return unauthenticated_error("the token is not from a configured issuer");
  }

  io::Task<Verdict> by_cookie_or_certificate(const Credentials& credentials) {
    if (settings.sessions && !credentials.cookies.empty()) {
      Verdict verdict = co_await settings.sessions->authenticate(credentials);
      if (!verdict || *verdict) co_return verdict;
    }
    if (!settings.certificates || !credentials.certificate) co_return std::nullopt;
    HANSA_CO_TRY(std::optional<Login> login, co_await settings.certificates->authenticate(credentials));
    if (login && is_from_other_source(*login)) HANSA_CO_RETURN_IF_ERROR(co_await settings.names->claim(*login));
    co_return login;
  }

  // The web interface sends a password once, to /v2/, and its cookie from then on. A browser that has cached a password
  // sends it with every request, and those must not start a session each.
  bool starts_session(const Credentials& credentials, const Admission& admission) const {
    const Method method = admission.login.identity.method;
    const bool is_login = credentials.from_ui && credentials.target.kind == Resource::Kind::ping;
    return is_login && settings.sessions && !admission.own_token &&
           (method == Method::htpasswd || method == Method::local || method == Method::ldap);
  }

  PasswordMethod passwords_;
};

Chain::Chain(io::Clock& clock, io::Random& random, Logger& log, Audit audit, AuthSettings settings)
    : clock_(clock), log_(log), audit_(audit), key_(random.hex(32)) {
  replace(std::move(settings));
}

void Chain::replace(AuthSettings settings) {
  if (!settings.signing_keys) {
    settings.signing_keys = std::make_shared<FixedSigningKey>(SigningKey{.id = "process", .secret = key_});
  }
  const auto previous = current();
  auto htpasswd = std::make_shared<HtpasswdVerifier>(settings.users.value_or(Htpasswd()), key_, clock_.wall(),
                                                     previous ? previous->htpasswd_history.get() : nullptr,
                                                     settings.directory_has_local_names);
  auto next = std::make_shared<Methods>(*this, std::move(settings), std::move(htpasswd));
  const MutexLock lock(mutex_);
  current_ = std::move(next);
}

std::shared_ptr<Chain::Methods> Chain::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

io::Task<Result<Admission>> Chain::authenticate(const Credentials& credentials) {
  const auto methods = current();
  const io::TaskContext& context = co_await io::current_context();
  std::optional<io::InPhase> phase(std::in_place, context, io::Phase::login);
  Result<Admission> admission = co_await methods->authenticate(credentials);
  phase.reset();  // The fail delay is intended.
  if (admission || admission.error().code != ErrorCode::unauthenticated) co_return admission;
  if (has_authorization(credentials) || admission.error().cause != ErrorCause::no_credentials) {
    std::string user = known_user(credentials, admission.error(), this);
    const bool is_hidden = user.empty() && parse_basic(credentials.authorization.value_or(""));
    log_.info("refused credentials", {LogField::view("request_id", context.request_id()),
                                      {"client", credentials.address},
                                      {"user", is_hidden ? "(not in htpasswd or accessControl.groups)" : user},
                                      {"reason", admission.error().message}});
    if (io::RequestTrace* trace = context.trace()) trace->refused_login = {std::move(user), admission.error().message};
  }
  if (!has_authorization(credentials)) co_return unauthenticated_error("authentication required");
  // Hansa's own tokens cannot be guessed, and expire in the normal course of a long transfer.
  if (methods->settings.fail_delay > io::Duration::zero() && !has_own_token(credentials)) {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(methods->settings.fail_delay));
  }
  const AuthSettings& settings = methods->settings;
  const TablePtr namespaces = methods->known_namespaces();
  if (settings.anonymous_fallback && credentials.target.kind == Resource::Kind::pull_token &&
      AdmissionRules{settings, namespaces.get()}.admits_anonymous_to(credentials.target)) {
    co_return admit(settings, credentials, {}, namespaces);
  }
  co_return unauthenticated_error("the credentials are wrong or no longer valid");
}

bool Chain::enabled() const {
  return current()->settings.has_methods();
}

bool Chain::refuses_all() const {
  const auto methods = current();
  return !methods->settings.has_methods() && methods->settings.logins_required && methods->settings.logins_required();
}

std::string Chain::challenge(const Credentials& credentials, Refusal refusal) const {
  const auto methods = current();
  return challenge_for({methods->settings, methods->known_namespaces().get()}, credentials, refusal);
}

io::Task<Result<IssuedToken>> Chain::issue_token(const Admission& caller, std::vector<std::string> scopes) {
  const auto methods = current();
  co_return co_await methods->tokens.issue(caller, scopes);
}

std::vector<std::string> Chain::configured_groups(const std::string& user) const {
  const auto policy = current()->settings.policy;
  return policy ? policy->groups_of(user) : std::vector<std::string>();
}

io::WallTime Chain::reassigned_at(const std::string& user) const {
  const auto htpasswd = current()->htpasswd;
  return htpasswd ? htpasswd->reassigned_at(user) : io::WallTime();
}

bool Chain::is_listed_in_policy(const std::string& user) const {
  const auto policy = current()->settings.policy;
  return policy && policy->lists_user(user);
}

std::optional<std::string> Chain::password_fingerprint(const std::string& user) const {
  const auto htpasswd = current()->htpasswd;
  return htpasswd ? htpasswd->fingerprint(user) : std::nullopt;
}

}  // namespace hansa::auth
