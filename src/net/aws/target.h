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
};

struct ServiceEndpoint {
  Scope scope;
  cloud::Endpoint endpoint;
  bool custom_endpoint = false;  // The operator chose the endpoint.
  io::HttpTls tls;
  // The settings that gave the region and the endpoint, for messages.
  std::string region_setting;
  std::string endpoint_setting;
};

// Hansa's own settings take precedence over AWS_REGION, AWS_ENDPOINT_URL_<SERVICE>, AWS_ENDPOINT_URL and the profile.
// With a custom endpoint, the region defaults to us-east-1. Also applies AWS_CA_BUNDLE and AWS_USE_FIPS_ENDPOINT.
// Fails with ErrorCode::invalid.
Result<ServiceEndpoint> resolve_target(const TargetSettings& settings, const Environment& environment);

// Returns the domain of the region's partition, such as "amazonaws.com.cn".
std::string dns_suffix(std::string_view region);

}  // namespace hansa::aws
