#include "host/config/bearer.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "extensions/bearer/claim_mapper.h"
#include "host/config/allowed_hosts.h"
#include "host/config/section.h"
#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::config {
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
  if (!section.text("username").empty()) mapping.username = section.text("username");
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
                               .check_token_issuer = !section.flag("skipIssuerVerification").value_or(false),
                               .token_file = section.text("tokenFile"),
                               .allowed_hosts = read_allowed_hosts(section)};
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
  bearer::SecretSettings out{
      .region = section.text("region"),
      .name = section.text("secretName"),
      .refresh_interval = section.timeout("refreshInterval", bearer::default_secret_refresh_interval)};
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
  } else if (!url->is_https() && !section.flag("allowInsecureHttp").value_or(false)) {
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

}  // namespace

bearer::Settings read_bearer(const Reader& in, bool has_passwords, Problems& problems) {
  bearer::Settings out;
  const Value* value = in.find("http.auth.bearer");
  if (value == nullptr || value->fields.empty()) return out;
  const Section section(value, "http.auth.bearer", problems);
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
  check_bearer_combination(out, has_passwords, problems);
  return out;
}

}  // namespace hansa::config
