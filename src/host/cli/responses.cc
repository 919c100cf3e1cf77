#include "host/cli/responses.h"

#include <fmt/core.h>

#include <array>
#include <span>

#include "base/io/http_retry.h"
#include "host/cli/values.h"

namespace hansa::cli {
namespace {

constexpr std::size_t line_read_bytes = 4 * KiB;

ErrorCode code_of_status(int status) {
  switch (status) {
    case 401: return ErrorCode::unauthenticated;
    case 403: return ErrorCode::denied;
    case 404: return ErrorCode::not_found;
    case 409: return ErrorCode::wrong_state;
    default: return io::is_transient_status(status) ? ErrorCode::unavailable : ErrorCode::invalid;
  }
}

}  // namespace

Error refusal_of(int status, const Json& entry) {
  const Json& detail = json_member(entry, "detail");
  std::string description = find_json_string(detail, "description").value_or(json_string(entry, "message"));
  if (description.empty()) description = fmt::format("the response has the status {}", status);
  ErrorDetail details;
  for (const auto& member : detail.items()) details[member.key()] = json_text(detail, member.key());
  details["status"] = std::to_string(status);
  return make_error(code_of_status(status), std::move(description)).with_details(std::move(details));
}

io::Task<Result<std::size_t>> ProgressReader::read_body(Bytes out) {
  auto count = co_await body_->read(out);
  const bool interrupted = count ? *count == 0 : count.error().code == ErrorCode::disconnected;
  if (!interrupted) co_return count;
  co_return make_error(ErrorCode::disconnected, "lost the connection to the server before the operation finished");
}

io::Task<Result<std::string>> ProgressReader::read_line() {
  std::size_t end = unread_.find('\n');
  while (end == std::string::npos) {
    if (unread_.size() > max_answer_bytes) {
      co_return make_error(ErrorCode::too_large, "a line of the response exceeds " + format_size(max_answer_bytes));
    }
    std::array<std::byte, line_read_bytes> buffer{};
    HANSA_CO_TRY(const std::size_t count, co_await read_body(buffer));
    unread_ += as_text(std::span(buffer).first(count));
    end = unread_.find('\n', unread_.size() - count);
  }
  std::string line = unread_.substr(0, end);
  unread_.erase(0, end + 1);
  co_return line;
}

io::Task<Result<Json>> ProgressReader::next() {
  HANSA_CO_TRY(const std::string text, co_await read_line());
  Json line = parse_json(text);
  if (!line.is_object()) co_return make_error(ErrorCode::corrupt, "a line of the response is not a JSON object");
  if (const Json& error = json_member(line, "error"); !error.is_null()) {
    co_return refusal_of(static_cast<int>(json_number(error, "status")), error);
  }
  co_return line;
}

}  // namespace hansa::cli
