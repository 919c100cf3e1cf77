#include "net/cloud/guarded_client.h"

#include <algorithm>
#include <utility>

namespace hansa::cloud {
namespace {

bool is_configured_origin(const Url& url, const OutgoingPolicy& policy) {
  return std::ranges::count(policy.origins, url.origin) > 0;
}

bool is_named_by_operator(const Url& url, const OutgoingPolicy& policy) {
  return is_configured_origin(url, policy) || std::ranges::count(policy.allowed_hosts, url.server().address()) > 0;
}

// Returns true if no machine on the network path can have chosen `url` or can answer for it.
bool is_named_securely(const Url& url, const OutgoingPolicy& policy) {
  const auto is_https = [](const std::string& origin) { return origin.starts_with("https:"); };
  return policy.verifies_tls && url.is_https() && std::ranges::all_of(policy.origins, is_https);
}

std::string advice_to_allow(const Url& url, const OutgoingPolicy& policy) {
  return "; if that is intended, add \"" + url.server().address() + "\" to " + policy.key;
}

}  // namespace

io::AddressClass deepest_address_for(const Url& target, const OutgoingPolicy& policy,
                                     io::AddressClass service_address) {
  using enum io::AddressClass;
  if (is_named_by_operator(target, policy)) return local;
  return is_named_securely(target, policy) && service_address != public_network ? private_network : public_network;
}

Result<void> check_credentials_endpoint(const Url& endpoint, const OutgoingPolicy& policy) {
  if (is_named_by_operator(endpoint, policy) || is_named_securely(endpoint, policy)) return {};
  return make_error(ErrorCode::precondition, "refused to log in at " + endpoint.origin +
                                                 ", which was named over a connection that is not verified" +
                                                 advice_to_allow(endpoint, policy));
}

io::Task<Result<io::HttpAnswer>> GuardedClient::send(io::HttpExchange request) {
  HANSA_CO_TRY(const Url target, parse_url(request.url));
  request.deepest_address = deepest_address_for(target, policy_, service_address_);
  auto answer = co_await http_.send(std::move(request));
  if (answer && is_configured_origin(target, policy_)) service_address_ = answer->server_address;
  if (!answer && answer.error().code == ErrorCode::precondition) {
    answer.error().message += ", and another server has named it" + advice_to_allow(target, policy_);
  }
  co_return answer;
}

}  // namespace hansa::cloud
