// Decides under which operation the metrics count a request. Pure functions.
#pragma once

#include <optional>
#include <string_view>

#include "base/metrics/request_metrics.h"
#include "host/api/route.h"

namespace hansa::api {

// Returns true for the path of a health check, which may have the path prefix of http.externalUrl.
bool is_probe_path(std::string_view path);

// Returns nullopt for a probe or a scrape, which the metrics of requests omit.
std::optional<metrics::Operation> operation_of(const Route& route);

}  // namespace hansa::api
