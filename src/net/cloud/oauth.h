// Requests to services that issue OAuth 2.0 access tokens (RFC 6749), and to the metadata services that imitate them.
//
// Thread safety: the functions keep no state.
#pragma once

#include <chrono>
#include <string>

#include "base/io/http_client.h"
#include "base/io/http_retry.h"
#include "net/cloud/credential_cache.h"
#include "net/cloud/driver_ports.h"
#include "net/cloud/url.h"

namespace hansa::cloud {

using AccessToken = Expiring<std::string>;

// A request that is safe to repeat.
struct TokenRequest {
  std::string url;
  io::HttpHeaders headers = {};
  std::string body = {};  // The request is a POST if there is a body, and a GET otherwise.
  bool local = false;     // True for a service on this machine's link, which needs no proxy and connects at once.
  io::RetryPolicy retries = {};
  std::chrono::seconds assumed_lifetime = std::chrono::minutes(10);  // Of a token for which the service states none.
};

TokenRequest form_request(std::string url, const Query& form);
// Returns a POST of `json` that is authorized by `access_token`.
TokenRequest json_request(std::string url, const std::string& access_token, std::string json);

// Returns the body of a successful response. Retries transient faults. A refusal is ErrorCode::unauthenticated, and
// quotes the service's description of the error.
io::Task<Result<std::string>> call_token_service(const DriverPorts& ports, TokenRequest request);
// Like call_token_service(), but returns the access token in the response.
io::Task<Result<AccessToken>> request_token(const DriverPorts& ports, TokenRequest request);

// Reads a token that another system has written to a file, and removes the white space around it. Call it for every
// exchange, because such tokens are replaced regularly. Fails with ErrorCode::unauthenticated.
io::Task<Result<std::string>> read_token_file(io::Disk& disk, std::string path);

}  // namespace hansa::cloud
