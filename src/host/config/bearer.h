// Reads http.auth.bearer.
#pragma once

#include "extensions/bearer/settings.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

// `has_passwords` tells whether the token endpoint would have a password or an API key to check.
bearer::Settings read_bearer(const Reader& in, bool has_passwords, Problems& problems);

}  // namespace hansa::config
