#include "net/aws/target.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "net/cloud/exchange.h"

#include "base/strings.h"

namespace hansa::aws {
namespace {

Setting choose_region(const TargetSettings& settings, const Environment& environment) {
  for (const Setting& candidate : {settings.region, Setting{environment.variable("AWS_REGION"), "AWS_REGION"},
                                   environment.setting("AWS_DEFAULT_REGION")}) {
    if (!candidate.value.empty()) return candidate;
  }
  return settings.region;
}

Result<Setting> choose_endpoint(const TargetSettings& settings, const Environment& environment) {
  if (!settings.endpoint.value.empty()) return settings.endpoint;
  HANSA_TRY(const bool ignored, environment.is_enabled("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"));
  if (ignored) return Setting{};
  const std::string id = settings.service == "secretsmanager" ? "secrets_manager" : settings.service;
  for (const std::string& variable : {"AWS_ENDPOINT_URL_" + strings::upper(id), std::string("AWS_ENDPOINT_URL")}) {
    if (std::string url = environment.variable(variable); !url.empty()) return Setting{std::move(url), variable};
  }
  return environment.profile_endpoint(id);
}

bool is_region_name(std::string_view region) {
  return std::ranges::all_of(region, [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; });
}

std::string standard_host(const ServiceEndpoint& target) {
  const auto& [region, service] = target.scope;
  std::string suffix = dns_suffix(region);
  // The ordinary endpoints of Secrets Manager have both kinds of addresses, except in the isolated partitions.
  const bool dual_stack = target.dual_stack && !(service == "secretsmanager" && suffix.starts_with("amazonaws.com"));
  if (dual_stack) suffix = dual_stack_dns_suffix(region);
  // In GovCloud, the ordinary endpoints of these services are the validated ones.
  const bool always_fips = !dual_stack && region.starts_with("us-gov-") && (service == "sts" || service == "dynamodb");
  const std::string name = service == "ecr" && !dual_stack ? "api.ecr" : service;
  return name + (target.fips && !always_fips ? "-fips." : ".") + region + "." + suffix;
}

// Refuses the settings with which an SDK would use another host than standard_host().
Result<void> check_standard_host(const ServiceEndpoint& target, const Environment& environment) {
  const auto& [region, service] = target.scope;
  if (service == "dynamodb") {
    return environment.check(
        {"AWS_ACCOUNT_ID_ENDPOINT_MODE", "AWS_ENABLE_ENDPOINT_DISCOVERY", "AWS_ENDPOINT_DISCOVERY_ENABLED"});
  }
  if (target.fips || target.dual_stack) return {};  // The global endpoints have no such variants.
  if (service == "sts") return environment.check({"AWS_STS_REGIONAL_ENDPOINTS"});
  if (service == "s3" && region == "us-east-1") return environment.check({"AWS_S3_US_EAST_1_REGIONAL_ENDPOINT"});
  return {};
}

}  // namespace

Result<ServiceEndpoint> resolve_target(const TargetSettings& settings, const Environment& environment) {
  const Setting region = choose_region(settings, environment);
  HANSA_TRY(const Setting endpoint, choose_endpoint(settings, environment));
  ServiceEndpoint target;
  target.custom_endpoint = !endpoint.value.empty();
  if (region.value.empty() && !target.custom_endpoint) {
    return make_error(ErrorCode::invalid, "no AWS region is set; set " + region.name + " or AWS_REGION");
  }
  if (!target.custom_endpoint && !is_region_name(region.value)) {
    return make_error(ErrorCode::invalid, region.name + " is \"" + cloud::quote_provider(region.value) +
                                              "\"; expected the name of a region, such as eu-west-1");
  }
  target.scope = {.region = region.value.empty() ? "us-east-1" : region.value, .service = settings.service};
  target.region_setting = region.name;
  target.endpoint_setting = target.custom_endpoint ? endpoint.name : region.name;

  if (!target.custom_endpoint) {
    HANSA_TRY(target.fips, settings.fips ? true : environment.is_enabled("AWS_USE_FIPS_ENDPOINT"));
    HANSA_TRY(target.dual_stack, settings.dual_stack ? true : environment.is_enabled("AWS_USE_DUALSTACK_ENDPOINT"));
    HANSA_RETURN_IF_ERROR(check_standard_host(target, environment));
  }
  auto parsed =
      cloud::parse_endpoint(target.custom_endpoint ? endpoint.value : standard_host(target), settings.default_scheme);
  if (!parsed) return std::move(parsed).error().with_context(target.endpoint_setting);
  target.endpoint = std::move(*parsed);
  target.may_have_own_sts =
      settings.service == "s3" && !settings.endpoint.value.empty() && !is_amazon_s3(target.endpoint.host());
  if (auto bundle = environment.setting("AWS_CA_BUNDLE"); !bundle.value.empty()) {
    target.tls.ca_files.push_back(std::move(bundle.value));
  }
  return target;
}

Result<ServiceEndpoint> resolve_sts(const ServiceEndpoint& service, const Environment& environment) {
  auto sts = resolve_target({.service = "sts",
                             .region = {service.scope.region, service.region_setting},
                             .fips = service.fips,
                             .dual_stack = service.dual_stack},
                            environment);
  if (!sts || sts->custom_endpoint || !service.may_have_own_sts) return sts;
  // zot asks the store and the SDKs ask Amazon. A wrong guess would hand a token to a server that can misuse it.
  return make_error(ErrorCode::invalid,
                    "the credentials need an STS, and the store at " + service.endpoint.host() +
                        " is not Amazon S3; set AWS_ENDPOINT_URL_STS to the store's URL if the store issues its own "
                        "credentials, as MinIO and Ceph do, or else to " +
                        sts->endpoint.url());
}

}  // namespace hansa::aws
