// Writes responses. A head and an in-memory body are sent in one system call, and files with sendfile.
#pragma once

#include "net/http/protocol/message.h"
#include "net/http/server/loop_state.h"
#include "net/http/transport/channel.h"

namespace hansa::http {

inline constexpr std::uint64_t file_piece = 512 * KiB;  // Files are sent in pieces of at most this size.

// Properties of the request and connection that affect how a response is framed.
struct ResponseContext {
  bool head = false;  // The request was HEAD.
  bool http10 = false;
  bool close = false;                   // The connection closes after the response.
  bool tls = false;                     // Set by send_response(). Such responses have Strict-Transport-Security.
  const std::string* client = nullptr;  // The client's address, for pacing. Null if no request was read.
  bool local = false;                   // The response is exempt from pacing (ServerOptions::paces_local_clients).
};

// Describes how a response body is framed.
struct BodyPlan {
  bool send = false;
  std::optional<std::uint64_t> length;  // Content-Length
  bool chunked = false;
  bool until_close = false;  // Closing the connection ends the body (HTTP/1.0).
};
BodyPlan plan_body(const Response& response, const ResponseContext& facts);

// Formats the status line and header fields. Fails with ErrorCode::internal if the handler set an invalid field.
Result<std::string> make_head(const Response& response, const BodyPlan& plan, const ResponseContext& facts,
                              std::string_view date);

// Builds a plain-text error response.
Response text_response(int status, std::string_view message);

// Sends the whole response. After an error the caller must end the connection, because a part may have been sent.
// It begins a message in the channel's Flow, which the caller must end.
io::Task<Result<void>> send_response(LoopState& loop, Channel& channel, Response& response, ResponseContext facts);

}  // namespace hansa::http
