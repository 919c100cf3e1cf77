// Session signs and sends the requests to one AWS service. It keeps the credentials, and corrects its timestamps if the
// service's clock differs from the local one.
//
// Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <optional>
#include <string>

#include "base/io/http_client.h"
#include "base/result.h"
#include "net/aws/provider_error.h"
#include "net/aws/signature.h"
#include "net/aws/target.h"
#include "net/cloud/credential_cache.h"
#include "net/cloud/driver_ports.h"

namespace hansa::aws {

struct SessionOptions {
  ServiceEndpoint target;
  std::optional<Credentials> keys = {};  // Without keys, the session uses the credential chain.
  std::string user_agent = {};
  bool log_requests = false;
};

struct Reply {
  io::HttpAnswer answer;               // Valid if there is no error.
  std::optional<ProviderError> error;  // Set unless the status is 2xx.
  std::string identity;                // The origin of the credentials that signed the request.
};

class Session {
 public:
  Session(cloud::DriverPorts ports, SessionOptions options);

  // Sends the request so that it takes effect at most once. It is repeated only after the service has rejected its
  // credentials or its timestamp, and only if there are better ones. Fails if there are no credentials or no response.
  io::Task<Result<Reply>> send(Request request);
  io::Task<Result<Reply>> send_anonymously(Request request);
  io::Task<Result<std::string>> presign(Request request, io::Duration lifetime);

  // Converts the error of a reply, and names the setting to check. REQUIRES: reply.error.
  Error explain(const Reply& reply) const;
  const ServiceEndpoint& target() const { return options_.target; }

 private:
  io::Task<Result<Credentials>> credentials();
  io::Task<Result<Reply>> transmit(io::HttpExchange exchange, std::string identity);
  io::WallTime service_time() const;
  bool correct_clock(const io::HttpHeaders& headers);

  const cloud::DriverPorts ports_;
  const SessionOptions options_;
  cloud::CredentialCache<Credentials> chain_;
  std::atomic<io::Duration> clock_offset_ = io::Duration::zero();  // The service's time minus the local time.
};

}  // namespace hansa::aws
