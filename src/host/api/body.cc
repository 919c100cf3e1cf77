#include "host/api/body.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

namespace hansa::api {

io::Task<Result<std::string>> read_body(http::Request& request, std::size_t limit, Subject subject,
                                        BodyMemory::Reservation& memory) {
  constexpr std::size_t step = 64 * KiB;
  std::string body;
  const auto expected =
      static_cast<std::size_t>(std::min<std::uint64_t>(request.content_length.value_or(limit), limit));
  std::size_t size = 0;
  while (true) {
    // Allow one extra byte, to detect the end of the body.
    if (body.size() < size + 1) {
      const std::size_t length = std::min(std::max(2 * size, size + step), expected + 1);
      HANSA_CO_RETURN_IF_ERROR(memory.grow_to(length));
      body.resize(length);
    }
    const Bytes free_space = std::as_writable_bytes(std::span(body)).subspan(size);
    HANSA_CO_TRY(const std::size_t count, co_await request.body->read(free_space));
    size += count;
    if (size > limit) {
      const std::string what = subject == Subject::manifest ? "a manifest" : "the body of this request";
      co_return make_error(ErrorCode::too_large, subject, fmt::format("{} may have at most {} bytes", what, limit));
    }
    if (count == 0) break;
  }
  body.resize(size);
  body.shrink_to_fit();  // The body may stay in a cache.
  co_return body;
}

http::Response json_response(std::string body) {
  http::Response response;
  response.headers.add("Content-Type", "application/json");
  response.body = std::move(body);
  return response;
}

}  // namespace hansa::api
