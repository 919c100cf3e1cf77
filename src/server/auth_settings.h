// Who may come in, as a configuration and its password file say.
#pragma once

#include <string>

#include "auth/basic_authenticator.h"
#include "base/log.h"
#include "config/config.h"

namespace hansa::server {

// io(config): it cannot be read, or is over 16 MiB. What was left out of it: Htpasswd::warnings().
Result<auth::Htpasswd> read_htpasswd(const std::string& path);

// With the password file, whose warnings go to `log`. Errors as read_htpasswd().
Result<auth::AuthSettings> auth_settings(const config::Config& config, Logger& log);

}  // namespace hansa::server
