// The pure functions of issuer.h.
#include <optional>
#include <utility>

#include "base/json.h"
#include "net/cloud/exchange.h"
#include "net/cloud/url.h"
#include "net/jose/issuer.h"
#include "net/jose/json.h"

namespace hansa::jose {

bool IssuerOptions::is_named_by(const Claims& claims) const {
  // Google documents both spellings for its tokens.
  return !check_token_issuer || claims.issuer == issuer ||
         (issuer == "https://accounts.google.com" && claims.issuer == "accounts.google.com");
}

std::string discovery_url(const IssuerOptions& options) {
  if (!options.discovery_url.empty()) return options.discovery_url;
  return options.issuer + (options.issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
}

bool may_receive_token(std::string_view url, const IssuerOptions& options) {
  const Result<cloud::Url> target = cloud::parse_url(url);
  const Result<cloud::Url> issuer = cloud::parse_url(options.issuer);
  if (!target || !issuer) return false;
  return target->origin == issuer->origin ||
         (target->is_https() && options.tls.verify && !options.tls.system_authorities);
}

Result<Provider> parse_discovery(std::string_view document, const IssuerOptions& options) {
  const auto unusable = [](std::string reason) {
    return make_error(ErrorCode::invalid, "the discovery document " + std::move(reason));
  };
  HANSA_TRY(const cloud::Url source, cloud::parse_url(discovery_url(options)));
  const std::optional<Json> fields = parse_object(document);
  if (!fields) return unusable("is not a JSON object");
  if (const std::string named = json_text(*fields, "issuer"); named != options.issuer) {
    return unusable("names the issuer " + format_json(named.substr(0, cloud::max_quoted_bytes)) +
                    "; the configured issuer must be exactly the same");
  }
  Provider provider;
  provider.document = format_json(*fields);
  for (const auto& [name, url] : {std::pair{"authorization_endpoint", &provider.authorization_endpoint},
                                  {"token_endpoint", &provider.token_endpoint},
                                  {"userinfo_endpoint", &provider.userinfo_endpoint},
                                  {"end_session_endpoint", &provider.end_session_endpoint},
                                  {"jwks_uri", &provider.jwks_uri}}) {
    // Providers for workloads fill the fields that they do not need with values such as "urn:kubernetes:...".
    const Result<cloud::Url> parsed = cloud::parse_url(json_text(*fields, name));
    if (parsed && (parsed->is_https() || !source.is_https())) *url = parsed->text();
  }
  if (provider.jwks_uri.empty()) return unusable("has no jwks_uri, or one that does not use https");
  for (const Json& name : json_member(*fields, "id_token_signing_alg_values_supported")) {
    const auto algorithm = name.is_string() ? parse_algorithm(name.get<std::string>()) : std::nullopt;
    if (algorithm) provider.algorithms.push_back(*algorithm);
  }
  return provider;
}

}  // namespace hansa::jose
