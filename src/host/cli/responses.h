// Reads the refusals and the progress streams (host/api/admin/progress.h) of the admin API.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "base/io/byte_source.h"
#include "base/json.h"

namespace hansa::cli {

inline constexpr std::size_t max_answer_bytes = 64 * MiB;  // Of one JSON answer, or of one line of a stream.

// Converts an entry of a response's "errors" as host/cli/client.h describes. `entry` is null if there was none.
Error refusal_of(int status, const Json& entry);

// Thread safety: use it on the event loop that opened the body.
class ProgressReader {
 public:
  explicit ProgressReader(std::shared_ptr<io::ByteSource> body) : body_(std::move(body)) {}

  // Returns the next line, such as {"item": ...} or the keep-alive {}. Do not call it again after {"result": ...}.
  // Fails with the server's error if the operation failed, and with ErrorCode::disconnected if the stream ends early.
  io::Task<Result<Json>> next();

 private:
  io::Task<Result<std::string>> read_line();
  io::Task<Result<std::size_t>> read_body(Bytes out);

  const std::shared_ptr<io::ByteSource> body_;
  std::string unread_;  // What has arrived after the last line.
};

}  // namespace hansa::cli
