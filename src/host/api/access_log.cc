#include "host/api/access_log.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <compare>
#include <vector>

#include "base/json.h"
#include "host/api/operations.h"
#include "net/http/protocol/request_id.h"
#include "net/http/protocol/text.h"
#include "registry/auth/audit.h"

namespace hansa::api {
namespace {

constexpr std::string_view masked = "******";

// Proxies put tokens and whole URLs into headers of any name, so a value is logged only if its header is listed here.
bool has_loggable_value(std::string_view name) {
  static constexpr auto names = std::to_array<std::string_view>({"Host",
                                                                 "User-Agent",
                                                                 "Accept",
                                                                 "Accept-Encoding",
                                                                 "Accept-Language",
                                                                 "Cache-Control",
                                                                 "Connection",
                                                                 "Content-Encoding",
                                                                 "Content-Length",
                                                                 "Content-Range",
                                                                 "Content-Type",
                                                                 "Expect",
                                                                 "If-Match",
                                                                 "If-None-Match",
                                                                 "If-Range",
                                                                 "Origin",
                                                                 "Range",
                                                                 "Sec-Fetch-Site",
                                                                 "Transfer-Encoding",
                                                                 "Via",
                                                                 "Forwarded",
                                                                 "X-Forwarded-For",
                                                                 "X-Forwarded-Host",
                                                                 "X-Forwarded-Port",
                                                                 "X-Forwarded-Proto",
                                                                 "X-Real-IP",
                                                                 "X-Request-Id",
                                                                 "traceparent",
                                                                 "X-Amzn-Trace-Id",
                                                                 "X-B3-TraceId",
                                                                 "X-Cloud-Trace-Context",
                                                                 "X-Correlation-Id",
                                                                 "X-ZOT-API-CLIENT",
                                                                 "Docker-Distribution-Api-Version",
                                                                 "Hansa-Blob",
                                                                 "Hansa-Relay",
                                                                 "Hansa-Store-Host",
                                                                 "Hansa-Via"});
  return std::ranges::any_of(
      names, [name](std::string_view known) { return known.size() == name.size() && http::same_name(known, name); });
}

// `encoded` is the name of a query parameter as it was sent.
bool is_secret_parameter(std::string_view encoded) {
  std::string name = http::percent_decode(encoded).value_or(std::string(encoded));
  for (char& c : name) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  for (const char* part : {"ticket", "token", "secret", "passw", "credential", "signature", "assertion", "authoriz"}) {
    if (name.contains(part)) return true;
  }
  return name == "code" || name == "state" || name == "sig" || name == "auth" || name.ends_with("key");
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
    const LoggedHeader header{Excerpt(name), logged.size(), Excerpt(has_loggable_value(name) ? value : masked)};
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
  std::array<char, 32> text{};
  char* const point = std::to_chars(text.data(), &text.back(), microseconds / per_second).ptr;
  // An added second gives the fraction its leading zeros, and the point replaces that digit.
  char* const end = std::to_chars(point, &text.back(), per_second + microseconds % per_second).ptr;
  *point = '.';
  *end = 's';
  return {text.data(), end + 1};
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
  std::string target(request.path());
  std::string_view rest = std::string_view(request.target).substr(target.size());
  while (!rest.empty()) {
    const std::string_view parameter = rest.substr(0, rest.find('&', 1));  // With its leading '?' or '&'.
    rest.remove_prefix(parameter.size());
    const std::size_t equals = parameter.find('=');
    if (equals != std::string_view::npos && is_secret_parameter(parameter.substr(1, equals - 1))) {
      target.append(parameter.substr(0, equals + 1)).append(masked);
    } else {
      target += parameter;
    }
  }
  return target;
}

std::string shortened(std::string text, std::size_t limit) {
  if (text.size() > limit) text.replace(limit, std::string::npos, ellipsis);
  return text;
}

// The fields of a line that explain a failure. They point into the arguments of explain_failure().
struct Explanation {
  std::string_view code = {};
  std::string_view message = {};
  std::string_view refused_by = {};
};

Explanation explain_failure(const http::Failure* failure, const io::RequestTrace& trace) {
  if (failure == nullptr) return {};
  const bool is_login = trace.refused_login && failure->code == "UNAUTHORIZED";
  return {failure->code, is_login ? trace.refused_login->reason : failure->message, failure->refused_by};
}

}  // namespace

std::uint64_t body_size(const http::Body& body) {
  return std::visit(SizeOf{}, body);
}

std::string loggable_target(const http::Request& request) {
  return shortened(whole_target(request), max_logged_target);
}

std::string digest_of_response(const http::Response& response) {
  return std::string(response.headers.get("Docker-Content-Digest").value_or("").substr(0, max_logged_value));
}

void identify_response(http::Response& response, const std::string& request_id, const std::string& member) {
  if (response.headers.get("Cache-Control").value_or("").starts_with("public")) return;
  response.headers.set(http::request_id_header, request_id);
  if (!member.empty()) response.headers.set(node_header, member);
}

void log_access(Logger& log, const http::Request& request, const http::Delivery& delivery, const LoggedFacts& facts,
                io::Duration latency) {
  if (!log.enabled(LogLevel::info)) return;
  const io::RequestTrace& trace = request.trace;
  // Most targets have no query and need no copy.
  const bool is_plain = request.target.size() <= max_logged_target && !request.target.contains('?');
  const std::string changed_target = is_plain ? std::string() : loggable_target(request);
  const auto write = [&](auto... further) {
    log.info("HTTP API", {LogField::view("module", "http"),
                          LogField::view("request_id", trace.id()),
                          LogField::view("username", facts.user),
                          LogField::view("auth_method", facts.auth_method),
                          LogField::view("credential", facts.credential),
                          LogField::view("component", "session"),
                          LogField::view("clientIP", request.connection.client),
                          LogField::view("method", http::to_string(request.method)),
                          LogField::view("path", is_plain ? request.target : changed_target),
                          {"statusCode", delivery.status},
                          LogField::view("digest", facts.digest),
                          std::move(further)...,
                          {"latency", seconds_text(latency)},
                          {"duration_ms", io::precise_milliseconds(latency)},
                          {"bodySize", delivery.bytes},
                          {"headers", headers_text(request.headers)}});
  };
  const bool is_slow = latency >= io::slow_request;
  if (!is_slow && !delivery.cut && delivery.failure == nullptr) return write();
  Explanation why = explain_failure(delivery.failure, trace);
  if (why.message.empty()) why.message = delivery.error;
  const bool names_claim = facts.user.empty() && trace.refused_login;
  const auto write_explained = [&](auto... phases) {
    write(LogField::view("refused_user", names_claim ? trace.refused_login->user : std::string_view()),
          LogField::view("cut", delivery.cut ? io::name_of(*delivery.cut) : ""), LogField::view("error_code", why.code),
          LogField::view("error", shortened(std::string(why.message), max_logged_error)),
          LogField::view("refusedBy", why.refused_by), std::move(phases)...);
  };
  is_slow ? trace.with_phase_fields(write_explained) : write_explained();
}

void log_audit(AuditLog audit, const http::Request& request, const http::Response& response, const LoggedFacts& facts,
               bool is_open) {
  const bool change = request.method == http::Method::post || request.method == http::Method::put ||
                      request.method == http::Method::patch || request.method == http::Method::del;
  const bool done = (response.status >= 200 && response.status <= 202) || response.status == status_client_left;
  const bool has_user = !facts.user.empty();
  if (!change || (!done && (response.status < 400 || !has_user))) return;
  const bool is_limited = !done || is_open;
  if (is_limited && audit.limit != nullptr) {
    using Source = auth::RefusalLimit::Source;
    if (!audit.limit->admit(has_user ? Source::user : Source::address,
                            has_user ? facts.user : request.connection.client))
      return;
  }
  const Explanation why = explain_failure(response.failure ? &*response.failure : nullptr, request.trace);
  const std::string target = whole_target(request);
  audit.log.info("HTTP API Audit",
                 {{"component", "session"},
                  LogField::view("request_id", request.trace.id()),
                  {"clientIP", request.connection.client},
                  {"subject", has_user ? facts.user : std::string("anonymous")},
                  LogField::view("auth_method", facts.auth_method),
                  LogField::view("credential", facts.credential),
                  {"action", http::to_string(request.method)},
                  {"object", is_limited ? shortened(target, auth::max_audited_value) : target},
                  {"status", response.status},
                  LogField::view("digest", facts.digest),
                  LogField::view("error_code", why.code),
                  LogField::view("error", shortened(std::string(why.message), auth::max_audited_value)),
                  LogField::view("refusedBy", why.refused_by)});
}

}  // namespace hansa::api
