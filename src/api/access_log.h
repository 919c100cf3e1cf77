// One line per answered request: message "HTTP API", with the fields of zot's access log.
#pragma once

#include <cstdint>
#include <string>

#include "base/log.h"
#include "http/protocol/message.h"
#include "io/time.h"

namespace hansa::api {

// Clients choose how long these are and what is in them; bytes that are not printable ASCII grow sixfold in the log.
inline constexpr std::size_t max_logged_value = 256;         // bytes of the name or the value of one field
inline constexpr std::size_t max_logged_headers = 4 * 1024;  // bytes of all fields, as the log writes them
inline constexpr std::size_t max_logged_target = 2 * 1024;   // bytes: every valid path is whole, percent-encoded too

// The bytes that the body will have; 0 where it is not known (a stream without a length).
std::uint64_t body_size(const http::Body& body);

// Path and query as they may stand in a log: a ticket is worth a password for a while, so its value is masked. What is
// over max_logged_target is cut.
std::string loggable_target(const http::Request& request);

// clientIP, method, path (with the query), statusCode, latency (seconds: until the response was ready, "0.001234s"),
// bodySize, headers (a JSON object; credentials masked, long values cut, fields that are too much counted as "...")
// and, if there is one, username.
void log_access(Logger& log, const http::Request& request, const http::Response& response, const std::string& user,
                io::Duration latency);

// One line into the audit log if the request changed something: POST, PUT, PATCH or DELETE with 200, 201 or 202. Its
// path and query are whole: tags may stand at their end.
void log_audit(Logger& audit, const http::Request& request, const http::Response& response, const std::string& user);

}  // namespace hansa::api
