// The interface for requests to servers outside the cluster, such as object stores, DynamoDB and upstream registries.
// The production implementation uses libcurl (net/http/curl/). The simulator answers from a script. Deadlines and
// cancellation come from the task's context.
//
// The client sends each request once and never follows a redirect, because only the caller knows whether a request may
// be repeated and which credentials another host may see. For retries, see base/io/http_retry.h.
//
// Thread safety: call from any executor's thread. Read the body of a response on the executor that sent the request.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::io {

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

// Returns the first value of the header `name`, ignoring the case of names. The result points into `headers`.
std::optional<std::string_view> find_header(const HttpHeaders& headers, std::string_view name);

// The TLS settings for one server. All files are PEM.
struct HttpTls {
  std::vector<std::string> ca_files;  // Trusted in addition to the system's authorities.
  std::string certificate_file;       // The client certificate, or empty.
  std::string key_file;
  bool verify = true;              // False accepts any server certificate.
  std::string authorities = {};    // PEM text that is trusted like ca_files.
  bool system_authorities = true;  // False trusts only ca_files and `authorities`.
  bool operator==(const HttpTls&) const = default;
};

inline constexpr Duration default_connect_timeout = std::chrono::seconds(5);
inline constexpr Duration default_idle_timeout = std::chrono::seconds(15);

// Classes of IP addresses, from the most to the least exposed.
enum class AddressClass : std::uint8_t {
  public_network,
  private_network,  // RFC 1918, RFC 6598 and RFC 4193.
  local,            // Loopback, link-local, multicast and reserved addresses.
};

struct HttpExchange {
  std::string method = "GET";
  std::string url;  // http or https. The path and the query are sent exactly as they are written.
  HttpHeaders headers;
  std::shared_ptr<ByteSource> body;  // Null if there is no body.
  std::uint64_t body_size = 0;       // The length of `body` in bytes.
  HttpTls tls = {};
  Duration connect_timeout = default_connect_timeout;
  // The longest time without progress while the client waits for the server. Time that the caller spends before it
  // supplies or reads bytes does not count.
  Duration idle_timeout = default_idle_timeout;
  bool use_proxy = true;  // False ignores HTTP_PROXY and HTTPS_PROXY, as link-local metadata services require.
  // The most internal class of address that the server may have. For example, private_network permits 10.0.0.7 and all
  // public addresses, but not 127.0.0.1. The default permits every address. Behind a proxy, the rule applies to the
  // addresses to which the server's name resolves on this machine.
  AddressClass deepest_address = AddressClass::local;
};

struct HttpAnswer {
  int status = 0;
  HttpHeaders headers;
  std::shared_ptr<ByteSource> body;  // Never null. Dropping it before the end closes the connection.
  AddressClass server_address = AddressClass::public_network;  // Behind a proxy it is unknown, and counts as public.
};

class HttpClient {
 public:
  virtual ~HttpClient() = default;
  // Returns the response, whatever its status, once the headers have arrived. Fails with
  // - ErrorCode::unavailable if no connection was made, so that the server has not seen the request,
  // - ErrorCode::denied if the TLS handshake failed because of a certificate,
  // - ErrorCode::precondition if HttpExchange::deepest_address forbids the server, which has not seen the request,
  // - ErrorCode::invalid if the URL, a header or a TLS file is unusable,
  // - ErrorCode::disconnected, timeout or cancelled, after which the server may or may not act on the request.
  virtual Task<Result<HttpAnswer>> send(HttpExchange request) = 0;
};

}  // namespace hansa::io
