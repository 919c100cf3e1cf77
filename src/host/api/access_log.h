// The access log and the audit log. They have the messages and fields of zot's, and further fields.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/log.h"
#include "net/http/protocol/message.h"
#include "registry/auth/refusal_limit.h"

namespace hansa::api {

// Limits in bytes on client-controlled text. A byte that is not printable ASCII takes six bytes in the log.
inline constexpr std::size_t max_logged_value = 256;         // Per header name or value.
inline constexpr std::size_t max_logged_headers = 4 * 1024;  // For all headers, after escaping.
inline constexpr std::size_t max_logged_target = 2 * 1024;   // Fits every valid path, even if percent-encoded.
inline constexpr std::size_t max_logged_error = 1024;

// The status of a request that was cancelled because its client had left. The number is nginx's convention.
inline constexpr int status_client_left = 499;
// Returns the status to log and count. A failure after a cancellation is not a fault of the server.
inline int final_status(int status, bool cancelled) {
  return cancelled && status >= 500 ? status_client_left : status;
}

// Returns the size of the body in bytes, or 0 for a stream of unknown length.
std::uint64_t body_size(const http::Body& body);

// Returns the path and query for logging, truncated to max_logged_target. It masks the parameters that may be
// credentials, such as a ticket or an authorization code.
std::string loggable_target(const http::Request& request);

// What the logs say about a request in addition to its head and its outcome. Unknown values are empty.
struct LoggedFacts {
  std::string user = {};
  std::string_view auth_method = {};  // In static storage. See auth::to_string(Method).
  std::string credential = {};        // See auth::Identity::credential.
  std::string digest = {};            // Of the content that was served or stored.
};

// Returns the digest that the response names, or an empty string.
std::string digest_of_response(const http::Response& response);

// Adds the ID of the request and the id of the member, if there is one. A response that a shared cache may store gets
// neither, because other clients would receive them. Call it after set_cache_control().
void identify_response(http::Response& response, const std::string& request_id, const std::string& member = {});

// Logs one "HTTP API" line, whose fields docs/reference/logs.md lists. Call it when the response has ended: `latency`
// is the whole duration. Of the headers, only those that are known to have no secret show their values. Long values
// are truncated, and the key "..." counts omitted headers.
void log_access(Logger& log, const http::Request& request, const http::Delivery& delivery, const LoggedFacts& facts,
                io::Duration latency);

struct AuditLog {
  Logger& log;
  auth::RefusalLimit* limit = nullptr;  // Optional.
};

// Logs one audit line for a POST, PUT, PATCH or DELETE that
// - has returned 200, 201 or 202, or status_client_left, whose effect is unknown. The target is not truncated, because
//   its query may end with tags.
// - has failed although its user is known. The limit applies, and the target is truncated.
// The limit also applies if `is_open`, which says that the request has got this far without any permission.
void log_audit(AuditLog audit, const http::Request& request, const http::Response& response, const LoggedFacts& facts,
               bool is_open);

}  // namespace hansa::api
