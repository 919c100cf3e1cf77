#include "host/api/error_detail.h"

#include "registry/refusals.h"

namespace hansa::api {
namespace {

constexpr std::size_t max_detail_value = 256;  // Bytes. Longer values are invalid input, and are cut.

std::string joined_name(const std::vector<std::string_view>& segments) {
  std::string name;
  for (const auto segment : segments) name += "/" + std::string(segment);
  return name.erase(0, 1);
}

// Returns the key for the last parameter of a route's pattern, or an empty string.
std::string parameter_key(std::string_view pattern) {
  if (pattern.ends_with("{reference}")) return "reference";
  if (pattern.ends_with("{digest}")) return "digest";
  return pattern.ends_with("{session}") ? "session_id" : "";
}

}  // namespace

ErrorDetail error_detail(const Error& error, const http::Request& request, const RouteTable::Match& match) {
  const SpecError spec = spec_error_of(error);
  ErrorDetail detail = error.details ? *error.details : ErrorDetail();
  if (registry::is_quota_refusal(error) || spec.status == 401 || spec.status == 403 || spec.status >= 500)
    return detail;
  const auto add = [&detail](const std::string& key, std::string_view value) {
    if (!key.empty() && !value.empty()) detail.emplace(key, value.substr(0, max_detail_value));
  };
  if (spec.code.starts_with("NAME_")) {
    add("name", joined_name(match.name));
    return detail;
  }
  add(parameter_key(match.route->pattern), match.parameter);
  if (error.subject == Subject::media_type) add("mediaType", request.headers.get("Content-Type").value_or(""));
  if (spec.code == "DIGEST_INVALID") {
    for (const char* key : {"digest", "digest-algorithm"}) add(key, request.query.get(key).value_or(""));
  }
  return detail;
}

}  // namespace hansa::api
