// The HTTP routes of the history. docs/reference/openapi.yaml has their shapes.
#pragma once

#include <vector>

#include "extensions/history/restorer.h"
#include "host/api/route.h"

namespace hansa::history {

inline constexpr const char* activity_path = "/v2/_hansa/activity";
inline constexpr const char* untagged_path = "/v2/_hansa/untagged";
inline constexpr const char* restores_path = "/v2/_hansa/restores";
inline constexpr const char* purges_path = "/v2/_hansa/purges";

// The manager and the ports must outlive the routes.
std::vector<api::Route> routes(const Manager& manager, Restorer::Ports ports);

}  // namespace hansa::history
