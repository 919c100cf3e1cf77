#include "extensions/bearer/setup/config.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "extensions/bearer/claim_mapper.h"
#include "host/config/section.h"
#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key bearer_keys[] = {
    {"http.auth.bearer", object, reloaded, "", "Tokens of a token server and of workloads"},
    {"http.auth.bearer.realm", text, built, "",
     "URL at which clients get tokens: the token server, or this registry's /zot/auth/token"},
    {"http.auth.bearer.service", text, built, "", "Name of this registry in challenges and in the audience of tokens"},
    {"http.auth.bearer.cert", text, built, "",
     "File with the token server's certificate, public keys or JWKS; it is reloaded when it changes"},
    {"http.auth.bearer.issuer", text, built, "",
     "Issuer that the token server's tokens must name; default: any (not in zot)"},
    {"http.auth.bearer.audiences", texts, built, "",
     "Audiences of which the token server's tokens must name one; default: service, or none (not in zot)"},
    {"http.auth.bearer.upstreamTokenEndpoint", object, built, "",
     "Token server that receives the token requests that are not Hansa's"},
    {"http.auth.bearer.upstreamTokenEndpoint.realm", text, built, "",
     "URL of the token server to which /zot/auth/token forwards requests"},
    {"http.auth.bearer.upstreamTokenEndpoint.service", text, built, "", "Name of this registry at that server"},
    {"http.auth.bearer.upstreamTokenEndpoint.allowInsecureHttp", boolean, built, "false", "Permit an http URL"},
    {"http.auth.bearer.oidc", objects, built, "", "Issuers of workload tokens"},
    {"http.auth.bearer.oidc.issuer", text, built, "", "URL of the issuer, exactly as its tokens name it"},
    {"http.auth.bearer.oidc.audiences", texts, built, "", "Audiences of which a token must name one"},
    {"http.auth.bearer.oidc.claimMapping", object, built, "", "CEL expressions that turn the claims into an identity"},
    {"http.auth.bearer.oidc.claimMapping.variables", objects, built, "",
     "Values that later expressions read from vars"},
    {"http.auth.bearer.oidc.claimMapping.variables.name", text, built, "", "Name in vars"},
    {"http.auth.bearer.oidc.claimMapping.variables.expression", text, built, "", "CEL expression of the value"},
    {"http.auth.bearer.oidc.claimMapping.validations", objects, built, "", "Conditions that a token must meet"},
    {"http.auth.bearer.oidc.claimMapping.validations.expression", text, built, "", "CEL expression that must be true"},
    {"http.auth.bearer.oidc.claimMapping.validations.message", text, built, "", "Message that is logged if it is not"},
    {"http.auth.bearer.oidc.claimMapping.username", text, built, "claims.iss + '/' + claims.sub",
     "CEL expression of the user name"},
    {"http.auth.bearer.oidc.claimMapping.groups", text, built, "", "CEL expression of the list of groups"},
    {"http.auth.bearer.oidc.certificateAuthority", text, built, "",
     "PEM certificates that replace the system's authorities for this issuer"},
    {"http.auth.bearer.oidc.certificateAuthorityFile", text, built, "", "File with such certificates"},
    {"http.auth.bearer.oidc.tokenFile", text, built, "",
     "File with a bearer token for the issuer's discovery document and keys; it is read for each fetch (not in zot)"},
    {"http.auth.bearer.oidc.allowedHosts", texts, built, "",
     "host:port of internal servers that the issuer may name for its keys or in redirects (not in zot)"},
    {"http.auth.bearer.oidc.skipIssuerVerification", boolean, built, "false",
     "Accept any iss in tokens that the issuer's keys have signed; for tests"},
    {"http.auth.bearer.awsSecretsManager", object, built, "", "Secret with the token server's keys"},
    {"http.auth.bearer.awsSecretsManager.region", text, built, "", "AWS region of the secret"},
    {"http.auth.bearer.awsSecretsManager.secretName", text, built, "",
     "Name or ARN of a secret that maps key ids to the token server's public keys"},
    {"http.auth.bearer.awsSecretsManager.refreshInterval", duration, built, "1m",
     "Interval between reads of the secret"},
};
// clang-format on
}  // namespace rows

namespace {

std::vector<std::string> read_audiences(const Section& section) {
  std::vector<std::string> audiences;
  for (const std::string& audience : section.texts("audiences")) audiences.emplace_back(http::trimmed(audience));
  if (std::ranges::find(audiences, "") != audiences.end()) section.error("audiences", "must not contain an empty one");
  return audiences;
}

bearer::ClaimMapping read_workload_mapping(const Section& workload) {
  const Section section = workload.object("claimMapping");
  bearer::ClaimMapping mapping;
  for (const Section& item : section.objects("variables")) {
    mapping.variables.push_back({item.text("name"), item.text("expression")});
  }
  for (const Section& item : section.objects("validations")) {
    mapping.validations.push_back({item.text("expression"), item.text("message")});
  }
  mapping.username = section.text_or_default("username");
  mapping.groups = section.text("groups");
  const auto mapper = bearer::ClaimMapper::compile(mapping);
  if (!mapper) workload.error("claimMapping", mapper.error().message);
  return mapping;
}

bearer::WorkloadSettings read_workload(const Section& section) {
  bearer::WorkloadSettings out{.issuer = section.text("issuer"),
                               .audiences = read_audiences(section),
                               .mapping = read_workload_mapping(section),
                               .ca_text = section.text("certificateAuthority"),
                               .ca_file = section.text("certificateAuthorityFile"),
                               .check_token_issuer = !section.flag("skipIssuerVerification"),
                               .token_file = section.text("tokenFile"),
                               .allowed_hosts = section.allowed_hosts()};
  if (const auto url = cloud::parse_url(out.issuer); !url || !url->query.empty()) {
    section.error("issuer", "must be the URL that the tokens name in \"iss\", such as https://gitlab.com");
  } else if (!url->is_https() && !out.token_file.empty()) {
    section.error("tokenFile", "would be sent unencrypted, because issuer does not use https; change one of them");
  } else if (!url->is_https()) {
    section.warn("issuer", "does not use https, so anyone on the network path can supply keys and log in");
  }
  if (out.audiences.empty()) section.error("audiences", "is missing; list the audiences of the tokens");
  if (!out.ca_text.empty() && !out.ca_file.empty()) {
    section.error("certificateAuthority", "cannot be combined with certificateAuthorityFile");
  } else if (!out.ca_text.empty() && !out.ca_text.contains("-----BEGIN CERTIFICATE-----")) {
    section.error("certificateAuthority", "must be PEM text; for a path, use certificateAuthorityFile");
  }
  if (!out.check_token_issuer) section.warn("skipIssuerVerification", "is meant only for tests");
  return out;
}

std::optional<bearer::SecretSettings> read_key_secret(const Section& parent) {
  if (parent.find("awsSecretsManager") == nullptr) return std::nullopt;
  const Section section = parent.object("awsSecretsManager");
  bearer::SecretSettings out{.region = section.text("region"),
                             .name = section.text("secretName"),
                             .refresh_interval = section.timeout("refreshInterval")};
  if (out.region.empty() || out.name.empty()) parent.error("awsSecretsManager", "needs both region and secretName");
  if (!parent.text("cert").empty()) parent.error("awsSecretsManager", "cannot be combined with cert");
  return out;
}

std::optional<bearer::UpstreamSettings> read_upstream_endpoint(const Section& parent) {
  if (parent.find("upstreamTokenEndpoint") == nullptr) return std::nullopt;
  const Section section = parent.object("upstreamTokenEndpoint");
  bearer::UpstreamSettings out{.realm = section.text("realm"), .service = section.text("service")};
  const auto url = cloud::parse_url(out.realm);
  if (!url || out.service.empty()) {
    parent.error("upstreamTokenEndpoint", "needs the URL of the token server as realm, and a service");
  } else if (out.realm == parent.text("realm")) {
    section.error("realm", "equals http.auth.bearer.realm, which must be this registry's /zot/auth/token");
  } else if (!url->is_https() && !section.flag("allowInsecureHttp")) {
    section.error("realm", "must use https, unless allowInsecureHttp is true");
  } else if (!url->is_https()) {
    section.warn("allowInsecureHttp", "sends the passwords of clients unencrypted");
  }
  return out;
}

void check_bearer_combination(const bearer::Settings& settings, bool has_passwords, Problems& problems) {
  const std::string key = "http.auth.bearer";
  // Either mistake could otherwise leave the registry without any authentication.
  if (!settings.accepts_tokens() && (!has_passwords || settings.upstream)) {
    problems.error(key, "accepts no token; add cert, awsSecretsManager or oidc");
  } else if ((settings.has_token_server() || settings.workloads.empty()) && settings.realm.empty()) {
    problems.error(key, "needs realm, the URL at which clients get tokens, and service");
  } else if (!cloud::parse_url(settings.realm)) {
    problems.warn(key,
                  "needs a service and a URL as realm, such as this registry's /zot/auth/token; otherwise only "
                  "clients that send their token directly can log in");
  }
  if (!settings.has_token_server() && (!settings.issuer.empty() || !settings.audiences.empty())) {
    problems.error(key, "issuer and audiences need cert or awsSecretsManager; for workloads, set them in oidc");
  }
}

bearer::Settings read_bearer(const Section& in, bool has_passwords) {
  bearer::Settings out;
  const Value* value = in.find("http.auth.bearer");
  if (value == nullptr || value->fields.empty()) return out;
  const Section section = in.object("http.auth.bearer");
  if (!section.text("realm").empty() && !section.text("service").empty()) {
    out.realm = section.text("realm");
    out.service = section.text("service");
  }
  out.key_file = section.text("cert");
  out.secret = read_key_secret(section);
  out.issuer = section.text("issuer");
  out.audiences = read_audiences(section);
  for (const Section& item : section.objects("oidc")) out.workloads.push_back(read_workload(item));
  out.upstream = read_upstream_endpoint(section);
  check_bearer_combination(out, has_passwords, in.problems());
  return out;
}

void read_bearer_feature(const Section& file, Config& out) {
  Auth& logins = out.http.auth;
  const bearer::Settings settings = read_bearer(file, logins.has_passwords());
  logins.workloads = !settings.workloads.empty();
  logins.token_server = settings.has_token_server();
  logins.token_realm = settings.realm;
  logins.token_service = settings.service;
  logins.files.push_back(settings.key_file);
  logins.settings.set(settings);
}

void check_bearer_feature(const ValidFile& file) {
  if (const std::string& realm = file.config.http.auth.token_realm; realm.ends_with("/zot/auth/token")) {
    check_own_url(file, "http.auth.bearer.realm", realm, /*names_this_node=*/false);
  }
  for (const Section& workload : file.given.objects("http.auth.bearer.oidc")) {
    if (!workload.text("issuer").starts_with("http://")) continue;
    workload.warn_unused({"certificateAuthority", "certificateAuthorityFile"},
                         "on an issuer that starts with http://; use https://");
  }
}

}  // namespace

constinit const Feature bearer_feature{rows::bearer_keys, read_bearer_feature, check_bearer_feature};

}  // namespace hansa::config
