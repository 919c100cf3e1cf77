#include "host/config/limits.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "host/config/units.h"

namespace hansa::config {
namespace {

constexpr std::int64_t max_connections = 1'000'000;
constexpr std::int64_t max_uploads = 100'000;
constexpr std::int64_t max_bytes = std::int64_t{1} << 60;

std::size_t read_number(const Section& in, const char* key, std::int64_t least, std::int64_t most) {
  const std::int64_t number = in.integer(key);
  if (number >= least && number <= most) return static_cast<std::size_t>(number);
  in.error(key, fmt::format("must be {} to {}, not {}", least, most, number));
  return static_cast<std::size_t>(least);
}

std::size_t read_per_client(const Section& in, const char* key, std::size_t total, std::int64_t most) {
  if (in.has(key)) return read_number(in, key, 0, most);
  return total == 0 ? 0 : default_client_quota(total);
}

}  // namespace

Limits read_limits(const Section& in) {
  Limits out;
  out.connections = read_number(in, "http.limits.connections", 1, max_connections);
  out.connections_per_client =
      read_per_client(in, "http.limits.connectionsPerClient", out.connections, max_connections);
  out.uploads = read_number(in, "http.limits.uploads", 1, max_uploads);
  out.uploads_per_client = read_per_client(in, "http.limits.uploadsPerClient", out.uploads, max_uploads);
  out.upload_bytes = read_number(in, "http.limits.uploadBytes", 0, max_bytes);
  out.upload_bytes_per_client = read_per_client(in, "http.limits.uploadBytesPerClient", out.upload_bytes, max_bytes);
  return out;
}

http::RateLimits read_rate_limits(const Section& in) {
  constexpr std::array<std::string_view, 7> methods = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
  http::RateLimits out;
  if (in.has("http.ratelimit.rate")) {
    out.rate = static_cast<std::uint32_t>(read_number(in, "http.ratelimit.rate", 1, http::max_request_rate));
  }
  const Value* list = in.find("http.ratelimit.methods");
  if (list == nullptr) return out;
  for (const Value& entry : list->items) {
    const Value* name = entry.find("method");
    const Value* text = entry.find("rate");
    const auto method = std::ranges::find(methods, lower(name != nullptr ? name->text : ""), lower);
    const std::int64_t rate = text != nullptr ? parse_integer(text->text).value_or(0) : 0;
    if (method == methods.end()) {
      in.error("http.ratelimit.methods.method", "must be GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS");
    } else if (rate < 1 || rate > http::max_request_rate) {
      in.error("http.ratelimit.methods.rate", fmt::format("must be 1 to {}", http::max_request_rate));
    } else if (!out.methods.emplace(*method, static_cast<std::uint32_t>(rate)).second) {
      in.error("http.ratelimit.methods", "names " + std::string(*method) + " twice; remove one entry");
    }
  }
  return out;
}

}  // namespace hansa::config
