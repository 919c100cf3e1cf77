#include "app/server/search_service.h"

#include <optional>
#include <string>
#include <utility>

#include "base/version.h"
#include "extensions/accounts/accounts.h"
#include "extensions/search/api/routes.h"
#include "extensions/search/service.h"
#include "extensions/trust/api/routes.h"

namespace hansa::server {
namespace {

std::optional<api::search::ServerInfo::Logins> logins_of(const config::Http& http) {
  if (!http.auth.has_methods()) return std::nullopt;
  api::search::ServerInfo::Logins logins;
  logins.passwords = !http.auth.htpasswd.empty() || http.auth.ldap.has_value();
  logins.api_keys = http.auth.api_keys;
  if (http.auth.bearer.accepts_tokens()) logins.bearer = {http.auth.bearer.realm, http.auth.bearer.service};
  for (const auto& provider : http.auth.openid.providers) logins.openid_providers[provider.key] = provider.name;
  logins.anonymous_access = http.policy && http.policy->admits_anonymous();
  return logins;
}

}  // namespace

void SearchService::configure(const config::Config& config) {
  api::search::ServerInfo info{
      .version = std::string(program_version),
      .spec_version = std::string(config::spec_version),
      .extensions = {"imagetrust", "metrics", "mgmt", "scrub", "search", "sync", "ui", "userprefs"},
      .logins = logins_of(config.http)};
  const MutexLock lock(mutex_);
  info_ = std::move(info);
}

std::vector<api::Route> SearchService::routes(node::Node& node, trust::Verifier* verifier,
                                              const config::Config& config) {
  configure(config);
  return api::search::routes({.search = node.search(),
                              .preferences = config.extensions.ui ? &node.accounts().preferences() : nullptr,
                              .verifier = verifier,
                              .other_endpoints = api::trust_endpoints(config.extensions.trust),
                              .server_info = [this] {
                                const MutexLock lock(mutex_);
                                return info_;
                              }});
}

}  // namespace hansa::server
