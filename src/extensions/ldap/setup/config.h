// The section http.auth.ldap. It is stored in Auth::settings as Ldap.
#pragma once

#include <optional>

#include "extensions/ldap/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

using Ldap = std::optional<auth::LdapSettings>;

// Reads the credentials file. Returns the anonymous account if `file` is empty. Blocks. An error quotes nothing from
// it.
Result<auth::LdapAccount> load_ldap_account(const std::string& file);

extern const Feature ldap_feature;

}  // namespace hansa::config
