#include "host/config/limits.h"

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

std::size_t read_number(const Reader& in, const char* key, std::int64_t least, std::int64_t most, Problems& problems) {
  const std::int64_t number = in.integer(key);
  if (number >= least && number <= most) return static_cast<std::size_t>(number);
  problems.error(
      key, "must be " + std::to_string(least) + " to " + std::to_string(most) + ", not " + std::to_string(number));
  return static_cast<std::size_t>(least);
}

std::size_t read_per_client(const Reader& in, const char* key, std::size_t total, std::int64_t most,
                            Problems& problems) {
  if (in.has(key)) return read_number(in, key, 0, most, problems);
  return total == 0 ? 0 : default_client_quota(total);
}

}  // namespace

Limits read_limits(const Reader& in, Problems& problems) {
  Limits out;
  out.connections = read_number(in, "http.limits.connections", 1, max_connections, problems);
  out.connections_per_client =
      read_per_client(in, "http.limits.connectionsPerClient", out.connections, max_connections, problems);
  out.uploads = read_number(in, "http.limits.uploads", 1, max_uploads, problems);
  out.uploads_per_client = read_per_client(in, "http.limits.uploadsPerClient", out.uploads, max_uploads, problems);
  out.upload_bytes = read_number(in, "http.limits.uploadBytes", 0, max_bytes, problems);
  out.upload_bytes_per_client =
      read_per_client(in, "http.limits.uploadBytesPerClient", out.upload_bytes, max_bytes, problems);
  return out;
}

http::RateLimits read_rate_limits(const Reader& in, Problems& problems) {
  constexpr std::array<std::string_view, 7> methods = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
  http::RateLimits out;
  if (in.has("http.ratelimit.rate")) {
    out.rate = static_cast<std::uint32_t>(read_number(in, "http.ratelimit.rate", 1, http::max_request_rate, problems));
  }
  const Value* list = in.find("http.ratelimit.methods");
  if (list == nullptr) return out;
  for (const Value& entry : list->items) {
    const Value* name = entry.find("method");
    const Value* text = entry.find("rate");
    const auto method = std::ranges::find(methods, lower(name != nullptr ? name->text : ""), lower);
    const std::int64_t rate = text != nullptr ? parse_integer(text->text).value_or(0) : 0;
    if (method == methods.end()) {
      problems.error("http.ratelimit.methods.method", "must be GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS");
    } else if (rate < 1 || rate > http::max_request_rate) {
      problems.error("http.ratelimit.methods.rate", "must be 1 to " + std::to_string(http::max_request_rate));
    } else if (!out.methods.emplace(*method, static_cast<std::uint32_t>(rate)).second) {
      problems.error("http.ratelimit.methods", "names " + std::string(*method) + " twice; remove one entry");
    }
  }
  return out;
}

}  // namespace hansa::config
