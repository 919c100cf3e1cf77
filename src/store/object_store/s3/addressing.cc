#include "store/object_store/s3/addressing.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "net/aws/target.h"
#include "net/http/protocol/text.h"

namespace hansa::object_store::s3 {
namespace {

bool is_ip_address(std::string_view host) {
  return host.starts_with('[') || host.find_first_not_of("0123456789.") == std::string_view::npos;
}

// A wildcard certificate covers one label, so with TLS the name must not contain a dot.
bool fits_in_host_name(std::string_view bucket, const cloud::Endpoint& endpoint) {
  constexpr std::size_t max_label = 63;
  return bucket.size() <= max_label &&
         bucket.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") == std::string_view::npos &&
         !bucket.contains("..") && !(endpoint.scheme == "https" && bucket.contains('.')) &&
         !is_ip_address(endpoint.host());
}

Result<void> check_supported(const S3Settings& s3, const std::string& section) {
  if (!s3.signature_v4) {
    return make_error(ErrorCode::unsupported,
                      section + ".v4auth is false, but Hansa signs only with version 4; remove the setting");
  }
  if (s3.bucket.empty() || s3.bucket.contains('/') || s3.bucket.starts_with("arn:")) {
    return make_error(ErrorCode::invalid, section +
                                              ".bucket must be the name of a bucket or the alias of an access point; "
                                              "put a prefix in rootdirectory");
  }
  if (s3.bucket.ends_with("--x-s3")) {
    return make_error(ErrorCode::unsupported,
                      section + ".bucket is a directory bucket (S3 Express); use a general purpose bucket");
  }
  if (s3.access_key.empty() != s3.secret_key.empty()) {
    return make_error(ErrorCode::invalid, section + " has only one of accesskey and secretkey; set both or neither");
  }
  return {};
}

// Returns the host of AWS, without the bucket.
Result<std::string> amazon_host(const S3Settings& s3, const std::string& section, const aws::ServiceEndpoint& target,
                                const aws::Environment& environment) {
  const std::string& region = target.scope.region;
  const bool fips = target.fips;
  if (!target.dual_stack) HANSA_RETURN_IF_ERROR(environment.check({"s3.use_dualstack_endpoint"}));
  if (!s3.accelerate) HANSA_RETURN_IF_ERROR(environment.check({"s3.use_accelerate_endpoint"}));
  const std::string suffix = aws::dns_suffix(region);
  if (fips && region.starts_with("cn-")) {
    return make_error(ErrorCode::invalid, region + " has no FIPS endpoint; turn off " + section + ".usefipsendpoint");
  }
  const std::string stack = target.dual_stack ? ".dualstack." : ".";
  if (!s3.accelerate) return (fips ? "s3-fips" : "s3") + stack + region + "." + suffix;
  if (fips || s3.path_style || s3.bucket.contains('.') || !fits_in_host_name(s3.bucket, target.endpoint) ||
      suffix != "amazonaws.com" || region.starts_with("us-gov-")) {
    return make_error(ErrorCode::invalid, section +
                                              ".accelerate needs a bucket name without dots in a commercial region, "
                                              "and excludes forcepathstyle and usefipsendpoint");
  }
  return "s3-accelerate" + stack + suffix;
}

}  // namespace

Result<aws::SessionOptions> session_options(const Settings& settings, const aws::Environment& environment) {
  const auto& s3 = std::get<S3Settings>(settings.driver);
  const std::string& section = settings.section;
  HANSA_RETURN_IF_ERROR(check_supported(s3, section));
  HANSA_TRY(aws::ServiceEndpoint target, aws::resolve_target({.service = "s3",
                                                              .region = {s3.region, section + ".region"},
                                                              .endpoint = {s3.endpoint, section + ".regionendpoint"},
                                                              .default_scheme = s3.secure ? "https" : "http",
                                                              .fips = s3.fips,
                                                              .dual_stack = s3.dual_stack},
                                                             environment));
  if (!target.custom_endpoint) {
    HANSA_TRY(target.endpoint.authority, amazon_host(s3, section, target, environment));
  }
  if (s3.path_style || !fits_in_host_name(s3.bucket, target.endpoint)) {
    target.endpoint.path += "/" + http::percent_encode(s3.bucket, "");
  } else {
    if (s3.endpoint.empty()) HANSA_RETURN_IF_ERROR(environment.check({"s3.addressing_style"}));
    target.endpoint.authority = s3.bucket + "." + target.endpoint.authority;
    if (target.custom_endpoint) target.endpoint_setting += " and " + section + ".forcepathstyle";
  }
  target.tls.verify = !s3.skip_verify;

  aws::SessionOptions options{
      .target = std::move(target), .user_agent = settings.user_agent, .log_requests = s3.log_requests};
  if (!s3.access_key.empty()) {
    options.keys = aws::Credentials{.access_key = s3.access_key,
                                    .secret_key = s3.secret_key,
                                    .session_token = s3.session_token,
                                    .origin = section + ".accesskey and " + section + ".secretkey"};
  }
  return options;
}

io::HttpHeaders creation_headers(const S3Settings& settings, ObjectKind kind) {
  io::HttpHeaders headers = {{"Content-Type", "application/octet-stream"}};
  if (!settings.kms_key_id.empty()) {
    headers.emplace_back("x-amz-server-side-encryption", "aws:kms");
    headers.emplace_back("x-amz-server-side-encryption-aws-kms-key-id", settings.kms_key_id);
  } else if (settings.encrypt) {
    headers.emplace_back("x-amz-server-side-encryption", "AES256");
  }
  if (kind == ObjectKind::metadata) return headers;
  if (!settings.storage_class.empty() && settings.storage_class != "NONE") {
    headers.emplace_back("x-amz-storage-class", settings.storage_class);
  }
  // Objects are private without the header, which would need another permission and which some servers reject.
  if (!settings.object_acl.empty() && settings.object_acl != "private") {
    headers.emplace_back("x-amz-acl", settings.object_acl);
  }
  return headers;
}

}  // namespace hansa::object_store::s3
