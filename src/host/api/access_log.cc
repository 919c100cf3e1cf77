#include "host/api/access_log.h"

#include <map>

#include "base/json.h"
#include "net/http/protocol/text.h"

#include <fmt/core.h>

namespace hansa::api {
namespace {

bool is_secret(std::string_view name) {
  return http::same_name(name, "Authorization") || http::same_name(name, "Cookie") ||
         http::same_name(name, "Proxy-Authorization") || http::same_name(name, "Hansa-Cache");
}

std::string cut(const std::string& text, std::size_t limit) {
  return text.size() <= limit ? text : text.substr(0, limit) + "...";
}

// Returns an upper bound of the size in the log, where the text is JSON-escaped twice.
std::size_t written_size(std::string_view text) {
  std::size_t size = 0;
  for (const char c : text) {
    const bool quoted = c == '"' || c == '\\';
    const bool plain = c >= 0x20 && c < 0x7F;
    size += quoted ? 4 : plain ? 1 : 6;
  }
  return size;
}

std::string headers_text(const http::Headers& headers) {
  std::map<std::string, std::vector<std::string>> fields;
  std::size_t size = 0;
  std::size_t omitted = 0;
  for (const auto& [name, value] : headers.fields()) {
    std::string shown_name = cut(name, max_logged_value);
    std::string shown = is_secret(name) ? "******" : cut(value, max_logged_value);
    size += written_size(shown_name) + written_size(shown);
    if (size > max_logged_headers) {
      ++omitted;
    } else {
      fields[std::move(shown_name)].push_back(std::move(shown));
    }
  }
  if (omitted > 0) fields["..."].push_back(std::to_string(omitted));
  return format_json(fields);
}

std::string seconds_text(io::Duration latency) {
  return fmt::format("{:.6f}s", std::chrono::duration<double>(latency).count());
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
  return cut(whole_target(request), max_logged_target);
}

void log_access(Logger& log, const http::Request& request, const http::Response& response, const std::string& user,
                io::Duration latency) {
  if (!log.enabled(LogLevel::info)) return;
  const std::string_view method = http::to_string(request.method);
  const std::uint64_t size = body_size(response.body);
  const std::string headers = headers_text(request.headers);
  const std::string latency_text = seconds_text(latency);
  const std::string target = loggable_target(request);
  if (user.empty()) {
    log.info("HTTP API", {{"module", "http"},
                          {"component", "session"},
                          {"clientIP", request.connection.client},
                          {"method", method},
                          {"path", target},
                          {"statusCode", response.status},
                          {"latency", latency_text},
                          {"bodySize", size},
                          {"headers", headers}});
    return;
  }
  log.info("HTTP API", {{"module", "http"},
                        {"username", user},
                        {"component", "session"},
                        {"clientIP", request.connection.client},
                        {"method", method},
                        {"path", target},
                        {"statusCode", response.status},
                        {"latency", latency_text},
                        {"bodySize", size},
                        {"headers", headers}});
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
