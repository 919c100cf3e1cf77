#include "extensions/openid/setup/config.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

#include "extensions/openid/return_url.h"
#include "host/config/config.h"
#include "host/config/section.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key openid_keys[] = {
    {"http.auth.openid", object, reloaded, "", "Browser login by OpenID Connect or GitHub; also enables API keys"},
    {"http.auth.openid.callbackAllowOrigins", texts, built, "",
     "Other origins to which the browser may return after a login"},
    {"http.auth.openid.providers", map, built, "",
     "Identity providers by key; github uses OAuth 2.0, and any other key OpenID Connect"},
    {"http.auth.openid.providers.*", object, built, "", "One identity provider"},
    {"http.auth.openid.providers.*.name", text, built, "", "Name on the login page"},
    {"http.auth.openid.providers.*.credentialsFile", text, built, "",
     "JSON or YAML file with clientid and clientsecret; it is reloaded when it changes"},
    {"http.auth.openid.providers.*.clientid", text, built, "", "Client id, if there is no credentialsFile"},
    {"http.auth.openid.providers.*.clientsecret", text, built, "", "Client secret; empty for a public client"},
    {"http.auth.openid.providers.*.keypath", text, built, "",
     "JSON file with keyId and key (PEM), with which the client authenticates instead of a secret"},
    {"http.auth.openid.providers.*.issuer", text, built, "", "Issuer URL of an OpenID provider"},
    {"http.auth.openid.providers.*.discoveryurl", text, built, "",
     "URL of the discovery document, if it is not below the issuer URL"},
    {"http.auth.openid.providers.*.authurl", text, built, "", "Authorization endpoint of GitHub Enterprise"},
    {"http.auth.openid.providers.*.tokenurl", text, built, "", "Token endpoint of GitHub Enterprise"},
    {"http.auth.openid.providers.*.certificateAuthorityFile", text, built, "",
     "CA certificates (PEM) to trust for this provider, in addition to the system's"},
    {"http.auth.openid.providers.*.allowedHosts", texts, built, "",
     "host:port of internal servers that the provider may name as its endpoints or in redirects (not in zot)"},
    {"http.auth.openid.providers.*.scopes", texts, built, "",
     "Scopes to request; default: openid, profile and email, or user:email and read:org for GitHub"},
    {"http.auth.openid.providers.*.allowLocalUsers", boolean, built, "false",
     "Let a person log in under a name that the htpasswd file contains"},
    {"http.auth.openid.providers.*.claimMapping", object, built, "", "How claims become a user name and groups"},
    {"http.auth.openid.providers.*.claimMapping.username", text, built, "email",
     "Claim with the user name; a.b names a nested one"},
    {"http.auth.openid.providers.*.claimMapping.groups", text, built, "groups",
     "Claim with the groups; a.b names a nested one"},
    {"http.auth.openid.providers.*.claimMapping.usernamePrefix", text, built, "", "Text before each user name"},
    {"http.auth.openid.providers.*.claimMapping.groupsPrefix", text, built, "", "Text before each group name"},
    {"http.auth.openid.providers.*.claimMapping.allowUnverifiedEmail", boolean, built, "false",
     "Accept an email address as the user name even if the provider has not verified it"},
};
// clang-format on
}  // namespace rows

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
    if (!in.optional_text(key).value_or("").empty()) in.warn(key, what);
  }
}

openid::ClaimMapping read_claim_mapping(const Section& in) {
  openid::ClaimMapping out{.username = in.text_or_default("username"),
                           .groups = in.text_or_default("groups"),
                           .username_prefix = in.text("usernamePrefix"),
                           .groups_prefix = in.text("groupsPrefix"),
                           .allow_unverified_email = in.flag("allowUnverifiedEmail")};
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
  out.allowed_hosts = in.allowed_hosts();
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
                               .allow_local_users = in.flag("allowLocalUsers")};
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

void warn_about_surroundings(const Section& in, const Http& http) {
  if (http.external_url.empty() && (http.address == "0.0.0.0" || http.address == "::" || http.port == 0)) {
    in.warn("http.externalUrl", "is missing, so identity providers cannot send browsers back to this registry");
  }
  if (!in.has("http.accessControl")) {
    in.warn("http.accessControl",
            "is missing, so every person with an account at an identity provider may push and delete");
  }
}

openid::Settings read_openid(const Section& in, const Http& http) {
  openid::Settings out;
  if (!in.has("http.auth.openid")) return out;
  const Section section = in.object("http.auth.openid");
  out.callback_origins = read_callback_origins(section);
  const Value* providers = section.find("providers");
  if (providers == nullptr || providers->fields.empty()) {
    section.warn("providers", "is empty, so there is no login at an identity provider");
    return out;
  }
  for (const auto& [key, value] : providers->fields) {
    const Section provider = section.object("providers").entry(key);
    if (!is_provider_key(key)) {
      in.error(provider.path(), "must be named with at most 64 letters, digits, hyphens and underscores");
    }
    const openid::ClaimMapping& mapping = out.providers.emplace_back(read_identity_provider(provider, key)).mapping;
    if (providers->fields.size() > 1 && mapping.username != openid::email_claim && mapping.username_prefix.empty()) {
      provider.warn("claimMapping.usernamePrefix",
                    "is missing, so a person at this provider can have the name of a person at another one");
    }
  }
  warn_about_surroundings(in, http);
  return out;
}

void read_openid_feature(const Section& file, Config& out) {
  openid::Settings settings = read_openid(file, out.http);
  settings.has_login_page = file.enabled("extensions.ui");
  Auth& logins = out.http.auth;
  for (const openid::ProviderSettings& one : settings.providers) {
    logins.providers.push_back(
        {one.key, one.name, one.issuer, one.credentials_file.empty() ? one.client_id : "", one.allow_local_users});
    logins.files.insert(logins.files.end(), {one.credentials_file, one.key_file});
    // Registry clients cannot log in at an identity provider, so its users need API keys.
    logins.api_keys = logins.browser_login = true;
  }
  logins.settings.set(std::move(settings));
}

void check_openid_feature(const ValidFile& file) {
  const Auth& logins = file.config.http.auth;
  for (const openid::ProviderSettings& settings : logins.settings.get<openid::Settings>().providers) {
    const Section provider = file.given.object("http.auth.openid.providers").entry(settings.key);
    if (logins.htpasswd.empty()) provider.warn_unused({"allowLocalUsers"}, "without http.auth.htpasswd; remove it");
    if (!settings.key_file.empty() && settings.credentials_file.empty()) {
      provider.warn_unused({"clientsecret"}, "beside keypath; remove one of them");
    }
  }
}

}  // namespace

constinit const Feature openid_feature{rows::openid_keys, read_openid_feature, check_openid_feature};

}  // namespace hansa::config
