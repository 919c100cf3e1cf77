// The settings that must be equal on all members, in the form of node::ClusterOptions::rules. The cluster status
// reports differences. No value reveals a secret.
//
// Thread safety: the functions keep no state. They block, because they read the files that decide who may log in, whose
// paths may differ between members.
#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "host/config/config.h"
#include "registry/auth/htpasswd.h"

namespace hansa::server {

using Rules = std::map<std::string, std::string>;

inline constexpr const char* login_methods_rule = "http.auth";  // Lists the methods, or is `no_login_methods`.
inline constexpr const char* no_login_methods = "none";
inline constexpr const char* local_users_rule = "http.auth.htpasswd users";
inline constexpr const char* local_passwords_rule = "http.auth.htpasswd lines";
inline constexpr const char* directory_rule = "http.auth.ldap";

Rules rules_of(const config::Config& config);
// Also has the rules that a reload can add but that do not apply now. Their values are empty.
Rules all_rules_of(const config::Config& config);

// These make the value of a rule whose settings are long. Empty `values` yield empty text.
std::string rule_fingerprint(const std::string& text);
std::string fingerprint_of_values(const nlohmann::json& values);
std::string content_of_file(const std::string& path);  // Returns empty text for an empty path.

// Reads a password file. Htpasswd::warnings() lists the lines that were skipped. Fails with ErrorCode::io if the file
// is unreadable or larger than 16 MiB.
Result<auth::Htpasswd> read_htpasswd(const std::string& path);

}  // namespace hansa::server
