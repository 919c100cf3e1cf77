// The settings of http.auth that all members must share, in the form of node::ClusterOptions::rules.
#pragma once

#include <map>
#include <string>

#include "host/config/config.h"

namespace hansa::server {

inline constexpr const char* login_methods_rule = "http.auth";  // Lists the methods, or is `no_login_methods`.
inline constexpr const char* no_login_methods = "none";
inline constexpr const char* local_users_rule = "http.auth.htpasswd users";
inline constexpr const char* directory_rule = "http.auth.ldap";

// Returns all of these rules. The value of one that does not apply is empty. It reads the files that decide who may log
// in, because their paths may differ between members. No value reveals a secret.
std::map<std::string, std::string> login_rules_of(const config::Http& http);

}  // namespace hansa::server
