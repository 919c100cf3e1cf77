#include "host/api/canonical_path.h"

#include <algorithm>

#include "host/api/external_url.h"
#include "net/http/protocol/text.h"

namespace hansa::api {
namespace {

// Returns the segments of the cleaned path, without the empty segment of a final slash.
std::vector<std::string> cleaned_segments(const std::vector<std::string>& segments) {
  std::vector<std::string> cleaned;
  for (std::string_view rest : segments) {
    while (!rest.empty()) {
      const std::string_view part = rest.substr(0, rest.find('/'));
      rest.remove_prefix(std::min(rest.size(), part.size() + 1));
      if (part == "..") {
        if (!cleaned.empty()) cleaned.pop_back();
      } else if (!part.empty() && part != ".") {
        cleaned.emplace_back(part);
      }
    }
  }
  return cleaned;
}

std::string encoded_path(const std::vector<std::string>& segments) {
  std::string path;
  for (const auto& segment : segments) path += "/" + http::percent_encode(segment, ":");
  return path;
}

}  // namespace

bool is_clean_path(const std::vector<std::string>& segments) {
  return std::ranges::all_of(segments, [&segments](const std::string& segment) {
    if (segment.empty()) return &segment == &segments.back();
    return segment != "." && segment != ".." && !segment.contains('/');
  });
}

bool has_encoded_name(const RouteTable::Match& match) {
  return match.route != nullptr && match.name.size() == 1 && match.name.front().contains('/') &&
         match.route->pattern.contains("/_hansa/") && oci::RepositoryName::parse(match.name.front());
}

std::optional<std::string> canonical_path(const RouteTable& table, std::string_view prefix, http::Method method,
                                          const std::vector<std::string>& segments) {
  std::vector<std::string> candidate = cleaned_segments(segments);
  strip_prefix(prefix, candidate);
  if (table.match(method, candidate).route != nullptr) return encoded_path(candidate);
  candidate.emplace_back();
  if (table.match(method, candidate).route != nullptr) return encoded_path(candidate);
  return std::nullopt;
}

void move_appended_parameters(http::Request& request) {
  const std::string_view path = request.path();
  const std::size_t start = path.find('&', path.rfind('/'));
  if (start == std::string_view::npos) return;
  if (path.size() < request.target.size()) request.target[path.size()] = '&';
  request.target[start] = '?';
  request.query = http::Query::parse(std::string_view(request.target).substr(start + 1));
  request.segments.back().resize(request.segments.back().find('&'));
}

http::Response redirect_to_path(const http::Request& request, const std::string& path) {
  http::Response response;
  // Every client knows 301, but most follow it with GET. Azure's JavaScript SDK follows 307, but not 308.
  response.status = request.method == http::Method::get || request.method == http::Method::head ? 301 : 307;
  response.headers.add("Location", path + request.target.substr(request.path().size()));
  return response;
}

}  // namespace hansa::api
