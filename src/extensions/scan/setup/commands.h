// The commands of this extension, and the paths of the routes that they request.
#pragma once

#include "host/cli/commands.h"

namespace hansa::api {

inline constexpr const char* scans_path = "/v2/_hansa/admin/scans";
inline constexpr const char* scan_retry_path = "/v2/_hansa/admin/scans/retry";
inline constexpr const char* scan_update_path = "/v2/_hansa/admin/scans/update";

}  // namespace hansa::api

namespace hansa::cli {

void add_scan_command(Commands& commands);

}  // namespace hansa::cli
