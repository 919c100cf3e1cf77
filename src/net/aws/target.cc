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
                                   environment.setting("AWS_DEFAULT_REGION", "region")}) {
    if (!candidate.value.empty()) return candidate;
  }
  return settings.region;
}

Setting choose_endpoint(const TargetSettings& settings, const Environment& environment) {
  if (!settings.endpoint.value.empty() ||
      environment.is_enabled("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls")) {
    return settings.endpoint;
  }
  const std::string variable = "AWS_ENDPOINT_URL_" + strings::upper(settings.service);
  if (std::string url = environment.variable(variable); !url.empty()) return {std::move(url), variable};
  const Setting shared = environment.setting("AWS_ENDPOINT_URL", "endpoint_url");
  return shared.value.empty() ? settings.endpoint : shared;
}

bool is_region_name(std::string_view region) {
  return std::ranges::all_of(region, [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; });
}

std::string standard_host(const Scope& scope, bool fips) {
  // In GovCloud, the ordinary endpoints of these services are the validated ones.
  const bool always_fips =
      scope.region.starts_with("us-gov-") && (scope.service == "sts" || scope.service == "dynamodb");
  return scope.service + (fips && !always_fips ? "-fips." : ".") + scope.region + "." + dns_suffix(scope.region);
}

}  // namespace

Result<ServiceEndpoint> resolve_target(const TargetSettings& settings, const Environment& environment) {
  const Setting region = choose_region(settings, environment);
  const Setting endpoint = choose_endpoint(settings, environment);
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

  const bool fips = environment.is_enabled("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint");
  auto parsed = cloud::parse_endpoint(target.custom_endpoint ? endpoint.value : standard_host(target.scope, fips),
                                      settings.default_scheme);
  if (!parsed) return std::move(parsed).error().with_context(target.endpoint_setting);
  target.endpoint = std::move(*parsed);
  if (auto bundle = environment.setting("AWS_CA_BUNDLE", "ca_bundle"); !bundle.value.empty()) {
    target.tls.ca_files.push_back(std::move(bundle.value));
  }
  return target;
}

}  // namespace hansa::aws
