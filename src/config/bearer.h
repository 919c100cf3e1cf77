// Reads http.auth.bearer.
#pragma once

#include "bearer/settings.h"
#include "config/check.h"
#include "config/reader.h"

namespace hansa::config {

// `has_passwords` tells whether the token endpoint would have a password or an API key to check.
bearer::Settings read_bearer(const Reader& in, bool has_passwords, Problems& problems);

}  // namespace hansa::config
