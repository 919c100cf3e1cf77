// The settings of a RateLimiter (http.ratelimit).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace hansa::http {

inline constexpr std::uint32_t max_request_rate = 1'000'000;

// Rates are requests per second, from 1 to max_request_rate.
struct RateLimits {
  std::uint32_t rate = 0;                                          // For all methods together. 0 means unlimited.
  std::map<std::string, std::uint32_t, std::less<>> methods = {};  // By method, such as "GET".

  bool operator==(const RateLimits&) const = default;
};

}  // namespace hansa::http
