// The commands of this extension, and the paths of the routes that they request.
#pragma once

#include "host/cli/commands.h"

namespace hansa::api {

inline constexpr const char* cache_credentials_path = "/v2/_hansa/admin/cache-credentials";
inline constexpr const char* new_cache_credential_path = "/v2/_hansa/local/cache-credentials";

}  // namespace hansa::api

namespace hansa::cli {

void add_cache_command(Commands& commands);

}  // namespace hansa::cli
