// The decisions of the client that need no connection: which requests are acceptable, how a response head is parsed,
// and what a failure of libcurl means to the caller. Private to this module.
#pragma once

#include <curl/curl.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/http_client.h"
#include "base/result.h"
#include "net/http/curl/proxy.h"

namespace hansa::http::curl {

// Fails with ErrorCode::invalid unless libcurl would send the path and the query of `url` unchanged.
Result<Origin> parse_origin(const std::string& url);
// Returns the form for messages, such as "https://example.com:443".
std::string to_string(const Origin& origin);

// Returns the headers in the syntax of CURLOPT_HTTPHEADER, with entries that suppress libcurl's default headers. Fails
// with ErrorCode::invalid if the method or a header could change the framing of the request.
Result<std::vector<std::string>> header_lines(const io::HttpExchange& request);

// Collects the head of the final response. It skips interim (1xx) responses and trailers.
struct HeadCollector {
  static constexpr std::size_t max_bytes = 64 * KiB;  // For all heads and trailers of one exchange together.

  // Takes one line with its line ending. Returns false if the limit is exceeded.
  bool add(std::string_view line);

  int status = 0;
  io::HttpHeaders headers;
  bool complete = false;
  std::size_t bytes = 0;
};

// Returns the code that io::HttpClient promises for a failure. `detail` is libcurl's message, and `sent` is true if
// the server may have received a part of the request.
ErrorCode classify_failure(CURLcode code, std::string_view detail, bool sent);

}  // namespace hansa::http::curl
