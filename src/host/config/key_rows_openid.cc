#include "host/config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 23> openid_rows =
  {{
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
}};
// clang-format on

}  // namespace hansa::config::rows
