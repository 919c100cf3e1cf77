#include "store/object_store/http_ranges.h"

#include <fmt/core.h>

#include <algorithm>

#include "net/http/protocol/text.h"

namespace hansa::object_store {
namespace {

// Returns the size of the object if the response has exactly the bytes of `range`.
std::optional<std::uint64_t> size_if_matching(const io::HttpAnswer& answer, std::optional<ByteRange> range) {
  if (answer.status == 200) {
    const auto size = http::parse_decimal(io::find_header(answer.headers, "Content-Length").value_or(""));
    // A server may answer a range that covers the whole object with 200.
    if (size && range && (range->offset != 0 || range->length < *size)) return std::nullopt;
    return size;
  }
  if (answer.status != 206 || !range) return std::nullopt;
  const std::string_view sent = io::find_header(answer.headers, "Content-Range").value_or("");
  const auto size = http::parse_decimal(sent.substr(sent.find('/') + 1));
  // Azurite answers a range that begins at the end with 206 and no bytes. The caller reports that as out of range.
  if (!size || range->offset >= *size) return size;
  const std::uint64_t last = range->offset + std::min(range->length, *size - range->offset) - 1;
  if (!sent.starts_with(fmt::format("bytes {}-{}/", range->offset, last))) {
    return std::nullopt;
  }
  return size;
}

}  // namespace

std::string range_header(ByteRange range) {
  // Servers parse the positions as signed 64-bit numbers.
  constexpr std::uint64_t max_length = std::uint64_t{1} << 62U;
  return fmt::format("bytes={}-{}", range.offset, range.offset + std::min(range.length, max_length) - 1);
}

Result<ObjectBody> object_body(io::HttpAnswer answer, std::optional<ByteRange> range) {
  const auto size = size_if_matching(answer, range);
  if (!size) {
    return make_error(
        ErrorCode::invalid,
        fmt::format(
            "the response (HTTP {}) has no size or not the requested range; check for a proxy that changes responses",
            answer.status));
  }
  if (range && range->offset >= *size) return make_error(ErrorCode::range, "the range begins after the last byte");
  return ObjectBody{.object_size = *size, .bytes = std::move(answer.body)};
}

}  // namespace hansa::object_store
