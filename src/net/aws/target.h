// Chooses the region and the endpoint of an AWS service. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "base/io/http_client.h"
#include "base/result.h"
#include "net/aws/environment.h"
#include "net/aws/signature.h"
#include "net/cloud/url.h"

namespace hansa::aws {

struct TargetSettings {
  std::string service = {};  // The signing name, which is also the first label of the host name.
  Setting region = {};
  Setting endpoint = {};
  std::string default_scheme = "https";
  // These have no effect beside a custom endpoint. If they are false, the environment decides.
  bool fips = false;
  bool dual_stack = false;
};

struct ServiceEndpoint {
  Scope scope;
  cloud::Endpoint endpoint;
  bool custom_endpoint = false;  // The operator chose the endpoint.
  bool fips = false;             // These describe a standard endpoint, and apply to the STS of its credentials too.
  bool dual_stack = false;
  bool may_have_own_sts = false;  // The configuration names a store that is not Amazon's, such as MinIO.
  io::HttpTls tls;
  // The settings that gave the region and the endpoint, for messages.
  std::string region_setting;
  std::string endpoint_setting;
};

// Hansa's own settings take precedence over AWS_REGION, AWS_ENDPOINT_URL_<SERVICE>, AWS_ENDPOINT_URL and the profile.
// With a custom endpoint, the region defaults to us-east-1. Fails with ErrorCode::invalid.
Result<ServiceEndpoint> resolve_target(const TargetSettings& settings, const Environment& environment);

// Returns the STS that issues the credentials for `service`. Fails like resolve_target(), and also if the settings do
// not say whether that is the store's own STS or Amazon's.
Result<ServiceEndpoint> resolve_sts(const ServiceEndpoint& service, const Environment& environment);

// Returns the domain of the region's partition, such as "amazonaws.com.cn".
std::string dns_suffix(std::string_view region);
// Returns the partition's domain of the endpoints for IPv4 and IPv6, such as "api.aws".
std::string dual_stack_dns_suffix(std::string_view region);
// Returns true for a host of Amazon S3 in any partition, including those of PrivateLink.
bool is_amazon_s3(const std::string& host);

}  // namespace hansa::aws
