#include "host/api/route.h"

#include <algorithm>

#include "base/assert.h"

#include "base/strings.h"

namespace hansa::api {
namespace {

constexpr std::string_view parameter_placeholder = "{";  // No literal segment starts with a brace.

// Returns whether `segment` matches `expected`, and appends it to `parameter` if `expected` is a parameter.
bool fits_segment(const std::string& expected, const std::string& segment, std::string& parameter) {
  if (expected != parameter_placeholder) return expected == segment;
  if (segment.empty()) return false;
  strings::append_item(parameter, "/", segment);
  return true;
}

}  // namespace

std::string_view to_string(Need need) {
  switch (need) {
    case Need::undeclared: break;
    case Need::nothing: return "nothing";
    case Need::identity: return "identity";
    case Need::read: return "read";
    case Need::read_or_ticket: return "read_or_ticket";
    case Need::push: return "push";
    case Need::remove: return "delete";
    case Need::metrics: return "metrics";
    case Need::user: return "user";
    case Need::status: return "status";
    case Need::admin: return "admin";
    case Need::full_admin: return "full_admin";
    case Need::local: return "local";
  }
  return "undeclared";
}

RouteTable::RouteTable(std::vector<Route> routes) : routes_(std::move(routes)) {
  patterns_.reserve(routes_.size());
  for (const auto& route : routes_) {
    HANSA_ASSERT(route.pattern.starts_with('/') && route.handler != nullptr, "a route needs a path and a handler");
    HANSA_ASSERT(route.need != Need::undeclared, "a route declares the permission that it needs");
    patterns_.push_back(compile(route.pattern));
  }
}

RouteTable::Pattern RouteTable::compile(std::string_view text) {
  Pattern pattern;
  for (const std::string_view part : strings::split(text.substr(1), '/')) {  // Every pattern starts with '/'.
    std::string segment(part);
    if (segment == "{name}") {
      pattern.has_name = true;
      continue;
    }
    if (segment == "{*}") {
      pattern.has_rest = true;
      break;
    }
    if (segment.starts_with('{')) segment = parameter_placeholder;
    (pattern.has_name ? pattern.tail : pattern.head).push_back(std::move(segment));
  }
  return pattern;
}

bool RouteTable::fits(const Pattern& pattern, const std::vector<std::string>& segments, Match& match) {
  const std::size_t fixed = pattern.head.size() + pattern.tail.size();
  if (pattern.has_rest) {
    if (segments.size() <= fixed || !std::equal(pattern.head.begin(), pattern.head.end(), segments.begin())) {
      return false;
    }
    const auto is_dots = [](const std::string& segment) { return segment == "." || segment == ".."; };
    if (std::ranges::any_of(segments, is_dots)) return false;
    match.name.clear();
    match.parameter = segments[fixed];
    for (std::size_t i = fixed + 1; i < segments.size(); ++i) match.parameter += '/' + segments[i];
    return true;
  }
  if (pattern.has_name ? segments.size() <= fixed : segments.size() != fixed) return false;
  // No repository has this name, and a parameter of Hansa's own routes may be "manifests" or "blobs".
  if (pattern.has_name && segments[pattern.head.size()] == "_hansa") return false;
  std::string parameter;
  for (std::size_t i = 0; i < pattern.head.size(); ++i) {
    if (!fits_segment(pattern.head[i], segments[i], parameter)) return false;
  }
  const std::size_t tail_start = segments.size() - pattern.tail.size();
  for (std::size_t i = 0; i < pattern.tail.size(); ++i) {
    if (!fits_segment(pattern.tail[i], segments[tail_start + i], parameter)) return false;
  }
  match.parameter = std::move(parameter);
  match.name.assign(segments.begin() + static_cast<std::ptrdiff_t>(pattern.head.size()),
                    segments.begin() + static_cast<std::ptrdiff_t>(tail_start));
  return true;
}

RouteTable::Match RouteTable::match(http::Method method, const std::vector<std::string>& segments) const {
  Match match;
  const Route* get = nullptr;
  for (std::size_t i = 0; i < routes_.size(); ++i) {
    if (!fits(patterns_[i], segments, match)) continue;
    const Route& route = routes_[i];
    if (route.method == method) {
      match.route = &route;
      match.methods.clear();
      return match;
    }
    if (route.method == http::Method::get) get = &route;
    match.methods.push_back(route.method);
  }
  if (get == nullptr) return match;
  if (method == http::Method::head) {
    match.route = get;
    match.head_of_get = true;
    match.methods.clear();
  } else if (std::ranges::find(match.methods, http::Method::head) == match.methods.end()) {
    match.methods.push_back(http::Method::head);
  }
  return match;
}

}  // namespace hansa::api
