#include "host/api/access_log.h"

#include <algorithm>
#include <compare>
#include <vector>

#include "base/json.h"
#include "net/http/protocol/text.h"

#include <fmt/core.h>

namespace hansa::api {
namespace {

bool is_secret(std::string_view name) {
  return http::same_name(name, "Authorization") || http::same_name(name, "Cookie") ||
         http::same_name(name, "Proxy-Authorization") || http::same_name(name, "Hansa-Cache");
}

constexpr std::string_view ellipsis = "...";

// The start of a header's name or value.
struct Excerpt {
  explicit Excerpt(std::string_view whole) : text(whole.substr(0, max_logged_value)), cut(whole.size() > text.size()) {}
  std::string_view text;
  bool cut;
  auto operator<=>(const Excerpt&) const = default;
};

struct LoggedHeader {
  Excerpt name;
  std::size_t position;  // Keeps the values of one name in their order.
  Excerpt value;
  auto operator<=>(const LoggedHeader&) const = default;
};

// Returns an upper bound of the size in the log, where the text is JSON-escaped twice.
std::size_t written_size(const Excerpt& excerpt) {
  std::size_t size = excerpt.cut ? ellipsis.size() : 0;
  for (const char c : excerpt.text) {
    const bool quoted = c == '"' || c == '\\';
    const bool plain = c >= 0x20 && c < 0x7F;
    size += quoted ? 4 : plain ? 1 : 6;
  }
  return size;
}

void append_excerpt(std::string& json, const Excerpt& excerpt) {
  const std::string_view end = excerpt.cut ? ellipsis : "";
  if (written_size(excerpt) != excerpt.text.size() + end.size()) {
    json += format_json(std::string(excerpt.text).append(end));
    return;
  }
  json += '"';
  json += excerpt.text;
  json += end;
  json += '"';
}

// Returns a JSON object with a list of values for each name. It builds no JSON tree, because every request pays for it.
std::string headers_text(const http::Headers& headers) {
  constexpr std::size_t punctuation = 8;  // Per header, as in "":[""],
  std::vector<LoggedHeader> logged;
  logged.reserve(headers.fields().size());
  std::size_t size = 0;
  for (const auto& [name, value] : headers.fields()) {
    const LoggedHeader header{Excerpt(name), logged.size(),
                              Excerpt(is_secret(name) ? std::string_view("******") : value)};
    size += written_size(header.name) + written_size(header.value);
    if (size > max_logged_headers) break;
    logged.push_back(header);
  }
  const std::string omitted = std::to_string(headers.fields().size() - logged.size());
  if (logged.size() < headers.fields().size()) logged.push_back({Excerpt(ellipsis), logged.size(), Excerpt(omitted)});
  std::ranges::sort(logged);
  std::string json = "{";
  json.reserve(size + (logged.size() + 1) * punctuation);
  const Excerpt* name = nullptr;
  for (const LoggedHeader& header : logged) {
    if (name != nullptr && *name == header.name) {
      json += ',';
    } else {
      if (name != nullptr) json += "],";
      name = &header.name;
      append_excerpt(json, *name);
      json += ":[";
    }
    append_excerpt(json, header.value);
  }
  json += name == nullptr ? "}" : "]}";
  return json;
}

std::string seconds_text(io::Duration latency) {
  constexpr std::int64_t per_second = 1'000'000;
  const std::int64_t microseconds = std::chrono::round<std::chrono::microseconds>(latency).count();
  return fmt::format("{}.{:06}s", microseconds / per_second, microseconds % per_second);
}

struct SizeOf {
  std::uint64_t operator()(std::monostate) const { return 0; }
  std::uint64_t operator()(const std::string& text) const { return text.size(); }
  std::uint64_t operator()(const std::shared_ptr<const std::string>& text) const { return text ? text->size() : 0; }
  std::uint64_t operator()(const http::FileBody& file) const { return file.length; }
  std::uint64_t operator()(const http::StreamBody& stream) const { return stream.length.value_or(0); }
  std::uint64_t operator()(const std::vector<std::variant<std::string, http::FileBody>>& parts) const {
    std::uint64_t sum = 0;
    for (const auto& part : parts) sum += std::visit(*this, part);
    return sum;
  }
};

std::string whole_target(const http::Request& request) {
  for (const char* secret : {"ticket", "code"}) {
    if (request.query.has(secret)) return std::string(request.path()) + "?" + secret + "=******";
  }
  return request.target;
}

}  // namespace

std::uint64_t body_size(const http::Body& body) {
  return std::visit(SizeOf{}, body);
}

std::string loggable_target(const http::Request& request) {
  std::string target = whole_target(request);
  if (target.size() > max_logged_target) target.replace(max_logged_target, std::string::npos, ellipsis);
  return target;
}

void log_access(Logger& log, const http::Request& request, const http::Delivery& delivery, const std::string& user,
                io::Duration latency) {
  if (!log.enabled(LogLevel::info)) return;
  const auto write = [&](auto... further) {
    log.info("HTTP API", {{"module", "http"},
                          std::move(further)...,
                          {"component", "session"},
                          {"clientIP", request.connection.client},
                          {"method", http::to_string(request.method)},
                          {"path", loggable_target(request)},
                          {"statusCode", delivery.status},
                          {"latency", seconds_text(latency)},
                          {"bodySize", delivery.bytes},
                          {"headers", headers_text(request.headers)}});
  };
  const auto write_with_user = [&](auto... further) {
    user.empty() ? write(std::move(further)...) : write(LogField{"username", user}, std::move(further)...);
  };
  if (!delivery.cut) return write_with_user();
  write_with_user(LogField{"cut", io::name_of(*delivery.cut)}, LogField{"error", delivery.error});
}

void log_audit(Logger& audit, const http::Request& request, const http::Response& response, const std::string& user) {
  const bool change = request.method == http::Method::post || request.method == http::Method::put ||
                      request.method == http::Method::patch || request.method == http::Method::del;
  const bool done = response.status >= 200 && response.status <= 202;
  if (!change || (!done && response.status != status_client_left)) return;
  audit.info("HTTP API Audit", {{"component", "session"},
                                {"clientIP", request.connection.client},
                                {"subject", user.empty() ? std::string("anonymous") : user},
                                {"action", http::to_string(request.method)},
                                {"object", whole_target(request)},
                                {"status", response.status}});
}

}  // namespace hansa::api
