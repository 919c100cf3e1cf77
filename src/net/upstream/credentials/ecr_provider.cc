// See "GetAuthorizationToken" in the Amazon ECR API Reference. A token is valid for all registries of a region.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/aws/credential_plan.h"
#include "net/aws/environment.h"
#include "net/aws/json_client.h"
#include "net/aws/target.h"
#include "net/cloud/credential_cache.h"
#include "net/cloud/timestamp.h"
#include "net/upstream/credentials/provider.h"

namespace hansa::upstream::credentials {
namespace {

constexpr double max_ecr_lifetime_seconds = 12 * 3600;

Result<cloud::Expiring<Login>> parse_authorization(const Json& output, io::WallTime now) {
  const Json& list = json_member(output, "authorizationData");
  const Json& data = list.is_array() && !list.empty() ? list.front() : list;
  const std::string pair = crypto::base64_decode(json_text(data, "authorizationToken")).value_or("");
  const std::size_t colon = pair.find(':');
  const Json& expires = json_member(data, "expiresAt");
  if (colon == std::string::npos || !expires.is_number()) {
    return make_error(ErrorCode::invalid, "GetAuthorizationToken returned no usable token");
  }
  const double remaining = expires.get<double>() - static_cast<double>(cloud::unix_seconds(now));
  const std::chrono::seconds lifetime(static_cast<std::int64_t>(std::clamp(remaining, 0.0, max_ecr_lifetime_seconds)));
  return cloud::Expiring<Login>{{pair.substr(0, colon), pair.substr(colon + 1)}, now + lifetime};
}

io::Task<Result<cloud::Expiring<Login>>> fetch_ecr_login(aws::JsonClient& service, io::Clock& clock) {
  HANSA_CO_TRY(const auto output, co_await service.call("GetAuthorizationToken", Json::object(), {}));
  co_return parse_authorization(output, clock.wall());
}

cloud::CredentialCache<Login> ecr_login(const cloud::DriverPorts& ports, aws::ServiceEndpoint target) {
  const auto service = std::make_shared<aws::JsonClient>(
      ports, aws::SessionOptions{.target = std::move(target)},
      aws::JsonProtocol{.version = "1.1", .target_prefix = "AmazonEC2ContainerRegistry_V20150921", .exceptions = {}});
  return {ports, [service, &clock = ports.clock] { return fetch_ecr_login(*service, clock); }};
}

using EcrRegions = std::map<std::string, cloud::CredentialCache<Login>>;  // By the host name of the registry.

class EcrProvider final : public Provider {
 public:
  explicit EcrProvider(EcrRegions regions) : regions_(std::move(regions)) {}
  io::Task<Result<Login>> get(cloud::Endpoint registry) override { return regions_.at(registry.host()).get(); }
  void invalidate(const cloud::Endpoint& registry) override { regions_.at(registry.host()).invalidate(); }

 private:
  const EcrRegions regions_;
};

}  // namespace

Result<std::unique_ptr<Provider>> make_ecr_provider(const cloud::DriverPorts& ports, const std::string& section,
                                                    const std::vector<cloud::Endpoint>& registries) {
  HANSA_TRY(const auto environment, aws::Environment::load(ports));
  EcrRegions regions;
  for (const cloud::Endpoint& registry : registries) {
    const aws::Setting region{ecr_region(registry.host()).value_or(""), section + ".urls"};
    HANSA_TRY(aws::ServiceEndpoint target, aws::resolve_target({.service = "ecr", .region = region}, environment));
    HANSA_RETURN_IF_ERROR(aws::plan_credentials(environment, target));
    regions.emplace(registry.host(), ecr_login(ports, std::move(target)));
  }
  return std::make_unique<EcrProvider>(std::move(regions));
}

}  // namespace hansa::upstream::credentials
