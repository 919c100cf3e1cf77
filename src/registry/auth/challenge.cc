#include "registry/auth/challenge.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "registry/auth/basic.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {
namespace {

// Returns true if the policy grants some rights anonymously and others only after a login.
bool is_mixed(const AuthSettings& settings) {
  return settings.policy && settings.policy->admits_anonymous() && !settings.policy->only_anonymous();
}

// Returns true for clients that send a password only if the ping returned 401. These are docker and the login commands
// of helm, oras and regctl, which would otherwise accept any password. Other clients include health checks.
bool logs_in_by_ping(std::string_view user_agent) {
  constexpr std::array names = {"docker/", "Helm/", "oras", "regclient/"};
  return std::ranges::any_of(names, [user_agent](const char* name) { return user_agent.starts_with(name); }) ||
         user_agent.contains("Docker-Client");
}

bool has_bearer_token(const Credentials& credentials) {
  return credentials.authorization && after_scheme(*credentials.authorization, "bearer");
}

// After a Basic challenge, these clients would demand a password even for public images. With a token they need none.
bool uses_own_tokens(const AuthSettings& settings, const Credentials& credentials) {
  if (!settings.own_token_service || !settings.has_passwords() || !is_mixed(settings)) return false;
  return has_authorization(credentials) ? has_bearer_token(credentials)
                                        : must_be_asked_to_log_in(settings, credentials);
}

}  // namespace

bool has_authorization(const Credentials& credentials) {
  return credentials.authorization && !credentials.authorization->empty() && *credentials.authorization != "Basic Og==";
}

bool admits_anonymous(const AuthSettings& settings, const Target& target) {
  if (!settings.has_methods()) return true;
  return settings.policy && (settings.policy->admits_anonymous() ||
                             (target.kind == Target::Kind::metrics && settings.policy->metrics_anonymous()));
}

bool must_be_asked_to_log_in(const AuthSettings& settings, const Credentials& credentials) {
  const bool ping = credentials.target.kind == Target::Kind::ping;
  // A client that has a password would ask for the catalog anonymously and get an incomplete list without noticing.
  const bool catalog = credentials.target.kind == Target::Kind::catalog && settings.own_token_service;
  if ((!ping && !catalog) || !is_mixed(settings)) return false;
  if (settings.token_service) return ping && !credentials.from_ui;
  return settings.has_passwords() && logs_in_by_ping(credentials.user_agent);
}

std::string challenge_for(const AuthSettings& settings, const Credentials& credentials, Refusal refusal) {
  if (!settings.token_service && !uses_own_tokens(settings, credentials)) {
    return "Basic realm=" + auth::quoted(settings.realm);
  }
  const TokenService& service = settings.token_service ? *settings.token_service : *settings.own_token_service;
  std::string value = "Bearer realm=" + auth::quoted(service.realm) + ",service=" + auth::quoted(service.service);
  // zot names an empty scope too.
  if (const std::string scope = scope_for(credentials.target); !scope.empty() || settings.token_service) {
    value += ",scope=" + auth::quoted(scope);
  }
  if (refusal == Refusal::scope) value += R"(,error="insufficient_scope")";
  if (refusal == Refusal::credentials && has_bearer_token(credentials)) value += R"(,error="invalid_token")";
  return value;
}

}  // namespace hansa::auth
