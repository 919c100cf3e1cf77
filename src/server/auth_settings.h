// Builds the authentication settings from the configuration and its password file.
#pragma once

#include <string>

#include "auth/basic_authenticator.h"
#include "base/log.h"
#include "config/config.h"

namespace hansa::server {

// Reads a password file. Htpasswd::warnings() lists the lines that were skipped. Fails with ErrorCode::io if the file
// is unreadable or larger than 16 MiB.
Result<auth::Htpasswd> read_htpasswd(const std::string& path);

// Returns the settings for `config` and logs the warnings of its password file. Fails like read_htpasswd().
Result<auth::AuthSettings> auth_settings(const config::Config& config, Logger& log);

}  // namespace hansa::server
