// GuardedClient applies the one policy for requests to addresses that another server has named: the targets of
// redirects, token services, and the endpoints of discovery documents. See docs/design/outgoing-http.md.
//
// Thread safety: may be used from any executor.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "base/io/http_client.h"
#include "net/cloud/url.h"

namespace hansa::cloud {

// What the configuration says about one service.
struct OutgoingPolicy {
  std::vector<std::string> origins;  // Of its configured URLs, in the form of Url::origin.
  bool verifies_tls = true;
  std::vector<std::string> allowed_hosts = {};  // Results of Endpoint::address().
  std::string key = {};                         // The configuration key of `allowed_hosts`, for messages.
};

// Returns the most internal class of address that `target` may have, so that another server cannot direct requests at
// internal services. `service_address` is the class of the configured server's own address.
// - A configured origin or an allowed host may have any address.
// - Another target may be private if it and all origins use verified https, and the service is not public.
// - Every other target must be public.
io::AddressClass deepest_address_for(const Url& target, const OutgoingPolicy& policy, io::AddressClass service_address);

// Succeeds if credentials may be sent to `endpoint`: it is a configured origin or an allowed host, or it and all
// configured origins use verified https. Fails with ErrorCode::precondition otherwise, because an attacker on the
// network could have named it.
Result<void> check_credentials_endpoint(const Url& endpoint, const OutgoingPolicy& policy);

class GuardedClient final : public io::HttpClient {
 public:
  // `http` must outlive this object.
  GuardedClient(io::HttpClient& http, OutgoingPolicy policy) : http_(http), policy_(std::move(policy)) {}

  // A forbidden address is ErrorCode::precondition, with a message that says how to allow it.
  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override;
  const OutgoingPolicy& policy() const { return policy_; }

 private:
  io::HttpClient& http_;
  const OutgoingPolicy policy_;
  std::atomic<io::AddressClass> service_address_ = io::AddressClass::public_network;  // As of its last answer.
};

}  // namespace hansa::cloud
