// Converts an Error to the response that the OCI distribution specification requires (spec.md, "Error Codes").
#pragma once

#include <string_view>

#include "base/error.h"
#include "base/json.h"
#include "net/http/protocol/message.h"

namespace hansa::api {

struct SpecError {
  int status = 500;
  std::string_view code;     // For example BLOB_UNKNOWN.
  std::string_view message;  // The fixed text for `code`.
};

inline constexpr std::string_view retry_after_seconds = "1";

// Returns the HTTP status and error code for `error`. No other code makes this mapping.
SpecError spec_error_of(const Error& error);

// Returns {"code", "message", "detail": {"description", ...}}. Unless `detail` has a description, that is the error's
// message without the server's file paths, and for status 500 only a reference to the log. `advice` is appended to it.
Json error_json(const Error& error, ErrorDetail detail = {}, std::string_view advice = {});

// Returns a response with the body {"errors": [error_json()]}. Statuses 429 and 503 get Retry-After. The logs
// get the whole message of the error.
http::Response error_response(const Error& error, ErrorDetail detail = {}, std::string_view advice = {});

}  // namespace hansa::api
