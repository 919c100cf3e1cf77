// The interface for requests to servers outside the cluster, such as upstream registries, S3, OIDC providers and
// webhooks. The simulator implements it with scripted responses. The production implementation is planned on libcurl's
// multi interface. Deadlines and cancellation come from the task's context.
//
// Thread safety: call from an executor's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "io/byte_source.h"
#include "io/task.h"

namespace hansa::io {

struct HttpExchange {
  std::string method = "GET";
  std::string url;
  std::vector<std::pair<std::string, std::string>> headers;
  std::shared_ptr<ByteSource> body;  // Null if there is no body.
  std::uint64_t body_size = 0;
};

struct HttpAnswer {
  int status = 0;
  std::vector<std::pair<std::string, std::string>> headers;
  std::shared_ptr<ByteSource> body;  // Dropping it before the end closes the connection.
};

class HttpClient {
 public:
  virtual ~HttpClient() = default;
  // Returns the response, whatever its status, once the headers have arrived. Fails only on transport errors.
  virtual Task<Result<HttpAnswer>> send(HttpExchange request) = 0;
};

}  // namespace hansa::io
