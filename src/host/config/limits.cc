#include "host/config/limits.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

namespace hansa::config {
namespace {

constexpr std::int64_t max_connections = 1'000'000;
constexpr std::int64_t max_uploads = 100'000;
constexpr std::int64_t max_bytes = std::int64_t{1} << 60;

IntegerRange limit_range(std::int64_t min, std::int64_t max) {
  return {min, max, "must be {min} to {max}, not {value}"};
}

std::string above_total(const Setting& total) {
  return "above " + total.path() + "; lower it, or raise the total";
}

std::uint64_t to_link_rate(const Setting& key) {
  constexpr std::uint64_t min_link_rate = 1'000'000 / 8;
  if (!key.present()) return 0;
  const auto rate = parse_rate(key.text());
  if (!rate) {
    key.error(
        "must be the rate of this node's link with its unit, such as \"10Gbit/s\", \"500Mbit/s\" or \"125MB/s\", not "
        "\"" +
        key.text() + "\"");
  } else if (*rate < min_link_rate) {
    key.error("must be at least 1Mbit/s; remove the key to turn pacing off");
  }
  return rate.value_or(0);
}

std::string to_http_method(const Setting& key) {
  constexpr std::array<std::string_view, 7> methods = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
  const auto method = std::ranges::find(methods, lower(key.text()), lower);
  if (method != methods.end()) return std::string(*method);
  key.error("must be GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS");
  return {};
}

}  // namespace

Limits read_limits(const Keys& in) {
  Limits out;
  const Setting connections = in.bind(out.connections, "connections", "20000",
                                      "Maximum connections of all clients together", limit_range(1, max_connections));
  out.connections_per_client = default_client_quota(out.connections);
  in.bind(out.connections_per_client, "connectionsPerClient", "",
          "Maximum connections per address (IPv6: per /64); default: 3/4 of the total; 0 means unlimited",
          limit_range(0, max_connections))
      .unused_if(out.connections_per_client > out.connections, above_total(connections));
  const Setting uploads = in.bind(out.uploads, "uploads", "1000",
                                  "Maximum open upload sessions of all clients together", limit_range(1, max_uploads));
  out.uploads_per_client = default_client_quota(out.uploads);
  in.bind(out.uploads_per_client, "uploadsPerClient", "",
          "Maximum open uploads per user or anonymous address; default: 3/4 of the total; 0 means unlimited",
          limit_range(0, max_uploads))
      .unused_if(out.uploads_per_client > out.uploads, above_total(uploads));
  const Setting bytes =
      in.bind(out.upload_bytes, "uploadBytes", "0",
              "Maximum bytes in all open uploads; 0 means limited only by the disk", limit_range(0, max_bytes));
  if (out.upload_bytes != 0) out.upload_bytes_per_client = default_client_quota(out.upload_bytes);
  in.bind(out.upload_bytes_per_client, "uploadBytesPerClient", "",
          "Maximum bytes in open uploads per user or anonymous address; default: 3/4 of the total; 0 means unlimited",
          limit_range(0, max_bytes))
      .unused_if(out.upload_bytes != 0 && out.upload_bytes_per_client > out.upload_bytes, above_total(bytes));
  in.bind(out.bandwidth, "bandwidth", "",
          "Rate of this node's link, such as 10Gbit/s; with it, the earliest pull finishes first", to_link_rate);
  return out;
}

http::RateLimits read_rate_limits(const Keys& in) {
  http::RateLimits out;
  in.bind(out.rate, "rate", "", "Requests per second for all methods together", limit_range(1, http::max_request_rate));
  const Keys methods = in.list("methods", "Rate limits per method");
  for (const Keys& entry : methods.entries()) {
    std::string method;
    std::uint32_t rate = 0;
    const std::string problem = "must be 1 to " + std::to_string(http::max_request_rate);
    entry.bind(method, "method", "", "HTTP method", to_http_method);
    entry.bind(rate, "rate", "", "Requests per second", {1, http::max_request_rate, problem})
        .error_if(rate == 0, problem)
        .unused_if(out.rate != 0 && rate > out.rate,
                   "above http.ratelimit.rate; lower it, or raise the rate of all methods");
    if (method.empty()) continue;
    if (!out.methods.emplace(method, rate).second) methods.error("names " + method + " twice; remove one entry");
  }
  return out;
}

}  // namespace hansa::config
