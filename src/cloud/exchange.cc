#include "cloud/exchange.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>

#include "crypto/base64.h"
#include "crypto/digest.h"
#include "http/protocol/text.h"
#include "io/http_retry.h"
#include "io/wait.h"

namespace hansa::cloud {
namespace {

// Hashing this much takes about as long as a round trip to a thread pool.
constexpr std::size_t max_bytes_hashed_on_loop = 64 * KiB;

// Returns the size of the object if the response has exactly the bytes of `range`.
std::optional<std::uint64_t> size_if_matching(const io::HttpAnswer& answer,
                                              std::optional<object_store::ByteRange> range) {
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
  if (!sent.starts_with("bytes " + std::to_string(range->offset) + "-" + std::to_string(last) + "/")) {
    return std::nullopt;
  }
  return size;
}

}  // namespace

void set_body(io::HttpExchange& request, io::SharedBytes body) {
  request.body_size = body ? body->size() : 0;
  request.body = body ? std::make_shared<io::BufferedSource>(std::move(body)) : nullptr;
}

io::Task<Result<Response>> read_response(io::HttpAnswer answer, std::size_t limit) {
  HANSA_CO_TRY(std::string body, co_await io::read_to_end(std::move(answer.body), limit));
  co_return Response{.status = answer.status, .headers = std::move(answer.headers), .body = std::move(body)};
}

io::Task<Result<Response>> fetch(io::HttpClient& http, io::HttpExchange request, std::size_t limit) {
  HANSA_CO_TRY(auto answer, co_await http.send(std::move(request)));
  co_return co_await read_response(std::move(answer), limit);
}

ErrorCode error_code_of(int status) {
  if (status == 401) return ErrorCode::unauthenticated;
  if (status == 403) return ErrorCode::denied;
  if (status == 416) return ErrorCode::range;
  if (status == 501) return ErrorCode::unsupported;
  return io::is_transient_status(status) || status >= 500 ? ErrorCode::unavailable : ErrorCode::invalid;
}

std::string quote_provider(std::string_view text) {
  std::string line(text.substr(0, max_quoted_bytes));
  std::ranges::replace_if(line, [](unsigned char c) { return c < ' ' || c >= 0x7F; }, ' ');
  return std::string(http::trimmed(line));
}

std::string range_header(object_store::ByteRange range) {
  // Servers parse the positions as signed 64-bit numbers.
  constexpr std::uint64_t max_length = std::uint64_t{1} << 62U;
  return "bytes=" + std::to_string(range.offset) + "-" +
         std::to_string(range.offset + std::min(range.length, max_length) - 1);
}

Result<object_store::ObjectBody> object_body(io::HttpAnswer answer, std::optional<object_store::ByteRange> range) {
  const auto size = size_if_matching(answer, range);
  if (!size) {
    return make_error(ErrorCode::invalid, "the response (HTTP " + std::to_string(answer.status) +
                                              ") has no size or not the requested range; check for a proxy that "
                                              "changes responses");
  }
  if (range && range->offset >= *size) return make_error(ErrorCode::range, "the range begins after the last byte");
  return object_store::ObjectBody{.object_size = *size, .bytes = std::move(answer.body)};
}

io::Task<std::string> content_md5(io::SharedBytes body) {
  auto hash = [&body] { return crypto::base64_encode(crypto::md5(*body)); };
  if (body->size() <= max_bytes_hashed_on_loop) co_return hash();
  co_return co_await io::blocking(io::Pool::disk, hash);
}

io::Task<Result<std::string>> read_credential_file(io::Disk& disk, std::string path) {
  auto read = [&disk, &path] { return read_credential_file_now(disk, path); };
  co_return co_await io::blocking(io::Pool::disk, read);
}

Result<std::string> read_credential_file_now(io::Disk& disk, const std::string& path) {
  HANSA_TRY(const auto file, disk.open(path, io::OpenMode::read));
  HANSA_TRY(const std::uint64_t size, file->size());
  if (size > max_credential_file_bytes) {
    return make_error(ErrorCode::invalid, path + " is too large to be a file of credentials");
  }
  std::string text(size, '\0');
  HANSA_TRY(const std::size_t count, file->read(0, std::as_writable_bytes(std::span(text))));
  text.resize(count);
  return text;
}

}  // namespace hansa::cloud
