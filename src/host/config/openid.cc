#include "host/config/openid.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

#include "extensions/openid/return_url.h"
#include "host/config/allowed_hosts.h"
#include "host/config/config.h"
#include "host/config/section.h"

namespace hansa::config {
namespace {

constexpr std::size_t max_provider_key = 64;

bool is_provider_key(std::string_view key) {
  return !key.empty() && key.size() <= max_provider_key &&
         key.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string_view::npos;
}

std::string read_provider_url(const Section& in, std::string_view key) {
  std::string url = in.text(key);
  if (!url.empty() && (!openid::canonical_origin(url) || url.find_first_of("# \t\r\n") != std::string::npos)) {
    in.error(key, "must be an http or https URL without a user name or a fragment");
  }
  return url;
}

void warn_if_set(const Section& in, std::initializer_list<std::string_view> keys, std::string_view what) {
  for (const std::string_view key : keys) {
    if (!in.text(key).empty()) in.warn(key, what);
  }
}

openid::ClaimMapping read_claim_mapping(const Section& in) {
  openid::ClaimMapping out{.username_prefix = in.text("usernamePrefix"),
                           .groups_prefix = in.text("groupsPrefix"),
                           .allow_unverified_email = in.flag("allowUnverifiedEmail").value_or(false)};
  if (!in.text("username").empty()) out.username = in.text("username");
  if (!in.text("groups").empty()) out.groups = in.text("groups");
  if (out.username_prefix.contains(':')) {
    in.error("usernamePrefix", "must not contain a colon, which ends the user name in docker login; use \"/\"");
  }
  return out;
}

void read_github(const Section& in, openid::ProviderSettings& out) {
  out.auth_url = read_provider_url(in, "authurl");
  out.token_url = read_provider_url(in, "tokenurl");
  if (out.auth_url.empty() != out.token_url.empty()) {
    in.error(out.auth_url.empty() ? "authurl" : "tokenurl", "is missing; GitHub Enterprise needs authurl and tokenurl");
  }
  if (out.scopes.empty()) out.scopes = {"user:email", "read:org"};
  warn_if_set(in, {"issuer", "discoveryurl", "keypath"}, "has no effect, because GitHub does not use OpenID Connect");
  warn_if_set(in.object("claimMapping"), {"username", "groups"},
              "has no effect; GitHub supplies the primary email address, organizations and teams");
  in.warn_unused({"allowedHosts"}, "for GitHub, which names no other server; remove it");
  out.mapping.username = openid::email_claim;
}

void read_oidc(const Section& in, openid::ProviderSettings& out) {
  out.issuer = read_provider_url(in, "issuer");
  if (out.issuer.empty()) in.error("issuer", "is missing; set it to the provider's issuer URL");
  out.discovery_url = read_provider_url(in, "discoveryurl");
  out.key_file = in.text("keypath");
  out.allowed_hosts = read_allowed_hosts(in);
  if (out.scopes.empty()) out.scopes = {"profile", "email"};
  if (std::ranges::find(out.scopes, "openid") == out.scopes.end()) out.scopes.insert(out.scopes.begin(), "openid");
  warn_if_set(in, {"authurl", "tokenurl"}, "has no effect; the provider's discovery document names its endpoints");
}

openid::ProviderSettings read_identity_provider(const Section& in, const std::string& key) {
  openid::ProviderSettings out{.key = key,
                               .name = in.text("name"),
                               .client_id = in.text("clientid"),
                               .client_secret = in.text("clientsecret"),
                               .credentials_file = in.text("credentialsFile"),
                               .ca_file = in.text("certificateAuthorityFile"),
                               .scopes = in.texts("scopes"),
                               .mapping = read_claim_mapping(in.object("claimMapping")),
                               .allow_local_users = in.flag("allowLocalUsers").value_or(false)};
  if (!out.credentials_file.empty()) {
    warn_if_set(in, {"clientid", "clientsecret"}, "has no effect beside credentialsFile");
  } else if (out.client_id.empty()) {
    in.error("clientid", "is missing; set credentialsFile, or clientid and clientsecret");
  }
  if (key == openid::github_key) {
    read_github(in, out);
  } else {
    read_oidc(in, out);
  }
  return out;
}

std::vector<std::string> read_callback_origins(const Section& in) {
  std::vector<std::string> out;
  for (const std::string& url : in.texts("callbackAllowOrigins")) {
    if (const auto origin = openid::canonical_origin(url)) {
      out.push_back(*origin);
    } else {
      in.error("callbackAllowOrigins", "must list origins such as \"https://ui.example.org\", not \"" + url + "\"");
    }
  }
  return out;
}

void warn_about_surroundings(const Reader& in, const Http& http, Problems& problems) {
  if (http.external_url.empty() && (http.address == "0.0.0.0" || http.address == "::" || http.port == 0)) {
    problems.warn("http.externalUrl", "is missing, so identity providers cannot send browsers back to this registry");
  }
  if (!in.has("http.accessControl")) {
    problems.warn("http.accessControl",
                  "is missing, so every person with an account at an identity provider may push and delete");
  }
}

}  // namespace

openid::Settings read_openid(const Reader& in, const Http& http, Problems& problems) {
  openid::Settings out;
  if (!in.has("http.auth.openid")) return out;
  const Section section(in.find("http.auth.openid"), "http.auth.openid", problems);
  out.callback_origins = read_callback_origins(section);
  const Value* providers = section.find("providers");
  if (providers == nullptr || providers->fields.empty()) {
    section.warn("providers", "is empty, so there is no login at an identity provider");
    return out;
  }
  for (const auto& [key, value] : providers->fields) {
    const Section provider = section.object("providers").object(key);
    if (!is_provider_key(key)) {
      problems.error(provider.path(), "must be named with at most 64 letters, digits, hyphens and underscores");
    }
    const openid::ClaimMapping& mapping = out.providers.emplace_back(read_identity_provider(provider, key)).mapping;
    if (providers->fields.size() > 1 && mapping.username != openid::email_claim && mapping.username_prefix.empty()) {
      provider.warn("claimMapping.usernamePrefix",
                    "is missing, so a person at this provider can have the name of a person at another one");
    }
  }
  warn_about_surroundings(in, http, problems);
  return out;
}

}  // namespace hansa::config
