// The commands of this extension, and the paths of the routes that they request.
#pragma once

#include "host/cli/commands.h"

namespace hansa::api {

inline constexpr const char* upstreams_path = "/v2/_hansa/mirrors";
inline constexpr const char* sync_path = "/v2/_hansa/admin/sync";
inline constexpr const char* kinds_path = "/v2/_hansa/admin/sync/kinds";
inline constexpr const char* caches_path = "/v2/_hansa/admin/sync/caches";
inline constexpr const char* stale_tags_path = "/v2/_hansa/admin/sync/stale-tags";

}  // namespace hansa::api

namespace hansa::cli {

void add_sync_command(Commands& commands);

}  // namespace hansa::cli
