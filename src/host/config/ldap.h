// Reads the section http.auth.ldap and its credentials file.
#pragma once

#include <optional>
#include <string>

#include "host/config/reader.h"
#include "registry/auth/ldap_settings.h"

namespace hansa::config {

// Returns nullopt if the section is absent.
std::optional<auth::LdapSettings> read_ldap(const Reader& in, Problems& problems);

// Returns the anonymous account if `file` is empty. Blocks. An error quotes nothing from the file.
Result<auth::LdapAccount> load_ldap_account(const std::string& file);

}  // namespace hansa::config
