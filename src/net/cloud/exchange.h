// The parts of a request to a cloud service that do not depend on the provider. A driver writes one attempt, which
// signs, sends and converts the status to an error, and repeats it with io::with_retries().
//
// Thread safety: the functions keep no state. Await each task before its reference parameters end.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/io/byte_source.h"
#include "base/io/disk.h"
#include "base/io/http_client.h"
#include "base/result.h"

namespace hansa::cloud {

// The default limit of a response body. A page of 1,000 keys of 1 KiB fits even if every byte is escaped.
inline constexpr std::size_t max_response_bytes = 8 * MiB;
inline constexpr std::size_t max_credential_file_bytes = 1 * MiB;
inline constexpr std::size_t max_quoted_bytes = 400;

// A response that was read to its end.
struct Response {
  int status = 0;
  io::HttpHeaders headers;
  std::string body;
};

constexpr bool is_success(int status) {
  return status >= 200 && status < 300;
}

// Makes `body`, which may be null, the body of one attempt.
void set_body(io::HttpExchange& request, io::SharedBytes body);
io::Task<Result<Response>> read_response(io::HttpAnswer answer, std::size_t limit = max_response_bytes);
// Sends the request once and reads the response, whatever its status.
io::Task<Result<Response>> fetch(io::HttpClient& http, io::HttpExchange request,
                                 std::size_t limit = max_response_bytes);

// Returns the code that object_store.h prescribes for a failure status. 404 is ErrorCode::invalid, because only the
// provider's own error code distinguishes a missing object from a missing bucket or a wrong endpoint. For the same
// reason, the driver decides which statuses mean ErrorCode::exists.
ErrorCode error_code_of(int status);
// Returns a provider's text as one line of at most max_quoted_bytes printable ASCII characters.
std::string quote_provider(std::string_view text);

// Returns the value of a Content-MD5 header. A large body is hashed on Pool::disk.
io::Task<std::string> content_md5(io::SharedBytes body);
// Reads a key file or a token file on Pool::disk. A missing file is ErrorCode::not_found.
io::Task<Result<std::string>> read_credential_file(io::Disk& disk, std::string path);
// Like read_credential_file(), but blocks.
Result<std::string> read_credential_file_now(io::Disk& disk, const std::string& path);

}  // namespace hansa::cloud
