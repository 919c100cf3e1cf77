// The access log and the audit log. Their messages and fields are the same as zot's.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/clock.h"
#include "base/log.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

// Limits in bytes on client-controlled text. A byte that is not printable ASCII takes six bytes in the log.
inline constexpr std::size_t max_logged_value = 256;         // Per header name or value.
inline constexpr std::size_t max_logged_headers = 4 * 1024;  // For all headers, after escaping.
inline constexpr std::size_t max_logged_target = 2 * 1024;   // Fits every valid path, even if percent-encoded.

// The status of a request that was cancelled because its client had left. The number is nginx's convention.
inline constexpr int status_client_left = 499;
// Returns the status to log and count. A failure after a cancellation is no fault of the server.
inline int final_status(int status, bool cancelled) {
  return cancelled && status >= 500 ? status_client_left : status;
}

// Returns the size of the body in bytes, or 0 for a stream of unknown length.
std::uint64_t body_size(const http::Body& body);

// Returns the path and query for logging, truncated to max_logged_target. It masks a ticket and an authorization
// code, which are temporary credentials.
std::string loggable_target(const http::Request& request);

// Logs one "HTTP API" line with clientIP, method, path, statusCode, latency, bodySize, headers and, if known, username.
// Call it when the response has ended: `latency` is the whole duration, and bodySize has the bytes that were sent. The
// line of a response that was cut also has `cut` and `error`. In the headers, credentials are masked, long values are
// truncated, and the key "..." counts omitted headers.
void log_access(Logger& log, const http::Request& request, const http::Delivery& delivery, const std::string& user,
                io::Duration latency);

// Logs one audit line if the request changed something, that is, if a POST, PUT, PATCH or DELETE returned 200, 201 or
// 202. It also logs one with status_client_left, whose effect is unknown. The target is not truncated, because
// its query may end with tags.
void log_audit(Logger& audit, const http::Request& request, const http::Response& response, const std::string& user);

}  // namespace hansa::api
