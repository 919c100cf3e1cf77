// The "http.limits" section: limits on concurrent connections and uploads, in total and per client, and the
// rate of the link.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/per_client_quota.h"
#include "host/config/keys.h"
#include "net/http/server/rate_limiter.h"
#include "net/http/server/server.h"
#include "registry/registry.h"

namespace hansa::config {

struct Limits {
  std::size_t connections = http::default_connections;
  std::size_t connections_per_client = default_client_quota(http::default_connections);  // 0 means unlimited.
  std::size_t uploads = registry::default_uploads;
  std::size_t uploads_per_client = default_client_quota(registry::default_uploads);  // 0 means unlimited.
  std::uint64_t upload_bytes = 0;             // Total size of open uploads. 0 means unlimited.
  std::uint64_t upload_bytes_per_client = 0;  // 0 means unlimited.
  std::uint64_t bandwidth = 0;  // The rate of the link in bytes per second. 0 means that nothing is paced.
  bool operator==(const Limits&) const = default;
};

// Reads the section. A per-client limit defaults to three quarters of the total limit.
Limits read_limits(const Keys& in);

// Reads http.ratelimit.
http::RateLimits read_rate_limits(const Keys& in);

}  // namespace hansa::config
