// Reads http.auth.openid.
#pragma once

#include "extensions/openid/settings.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

struct Http;

// Returns settings without providers if the section is absent. Does not open the files that the settings name.
openid::Settings read_openid(const Reader& in, const Http& http, Problems& problems);

}  // namespace hansa::config
