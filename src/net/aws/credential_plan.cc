#include "net/aws/credential_plan.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::aws {
namespace {

constexpr std::size_t max_role_chain = 8;

// Holds nullopt if the source is not configured.
using OptionalSource = Result<std::optional<CredentialSource>>;

Error unusable(std::string message) {
  return make_error(ErrorCode::invalid, std::move(message));
}

OptionalSource from_keys(Credentials keys) {
  if (keys.access_key.empty() && keys.secret_key.empty()) return std::nullopt;
  if (keys.access_key.empty() || keys.secret_key.empty()) {
    return unusable(keys.origin + " must give both an access key id and a secret access key");
  }
  return CredentialSource(std::move(keys));
}

OptionalSource environment_keys(const Environment& environment) {
  const auto either = [&](const char* name, const char* older_name) {
    const std::string value = environment.variable(name);
    // A Kubernetes secret that was made from a file often ends with a line break.
    return without_line_end(value.empty() ? environment.variable(older_name) : value);
  };
  return from_keys({.access_key = either("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"),
                    .secret_key = either("AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"),
                    .session_token = either("AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"),
                    .origin = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"});
}

OptionalSource environment_web_identity(const Environment& environment) {
  WebIdentity identity{.token_file = environment.variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                       .role = {.arn = environment.variable("AWS_ROLE_ARN"),
                                .session_name = environment.variable("AWS_ROLE_SESSION_NAME")}};
  if (identity.token_file.empty()) return std::nullopt;
  if (identity.role.arn.empty()) return unusable("AWS_WEB_IDENTITY_TOKEN_FILE is set without AWS_ROLE_ARN; set both");
  return CredentialSource(std::move(identity));
}

// Credentials may travel without TLS only on this machine, or from the agents of ECS and EKS.
bool is_local_host(const std::string& host) {
  return (host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string::npos) ||
         host == "localhost" || host == "[::1]" || host == "169.254.170.2" || host == "169.254.170.23" ||
         host == "[fd00:ec2::23]";
}

OptionalSource container_endpoint(const Environment& environment) {
  const std::string relative = environment.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const std::string variable =
      relative.empty() ? "AWS_CONTAINER_CREDENTIALS_FULL_URI" : "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  const std::string url = relative.empty() ? environment.variable(variable) : "http://169.254.170.2" + relative;
  if (url.empty()) return std::nullopt;
  const auto endpoint = cloud::parse_endpoint(url.substr(0, url.find('?')), "http");
  if (!endpoint) return unusable(variable + ": " + endpoint.error().message);
  if (endpoint->scheme != "https" && !is_local_host(endpoint->host())) {
    return unusable(variable + " must use https, a loopback address, or the address of the ECS or EKS agent");
  }
  return CredentialSource(
      ContainerEndpoint{.url = url,
                        .token = environment.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"),
                        .token_file = environment.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")});
}

OptionalSource instance_metadata(const Environment& environment) {
  if (http::same_name(environment.variable("AWS_EC2_METADATA_DISABLED"), "true")) return std::nullopt;
  Setting url = environment.setting("AWS_EC2_METADATA_SERVICE_ENDPOINT");
  if (url.value.empty()) {
    const Setting mode = environment.setting("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE");
    HANSA_RETURN_IF_ERROR(environment.check({"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"}));
    if (mode.value.empty()) HANSA_RETURN_IF_ERROR(environment.check({"AWS_IMDS_USE_IPV6"}));
    url.value = http::same_name(mode.value, "IPv6") ? "[fd00:ec2::254]" : "169.254.169.254";
  }
  const auto endpoint = cloud::parse_endpoint(url.value, "http");
  if (!endpoint) return unusable(url.name + ": " + endpoint.error().message);
  HANSA_TRY(const bool require_token, environment.is_enabled("AWS_EC2_METADATA_V1_DISABLED"));
  return CredentialSource(InstanceMetadata{.url = endpoint->url(), .require_token = require_token});
}

OptionalSource profile_keys(const Profile& profile, const std::string& name) {
  const std::string token = value_of(profile, "aws_session_token");
  return from_keys({.access_key = value_of(profile, "aws_access_key_id"),
                    .secret_key = value_of(profile, "aws_secret_access_key"),
                    .session_token = token.empty() ? value_of(profile, "aws_security_token") : token,
                    .origin = profile_text(name)});
}

OptionalSource named_source(const Environment& environment, const std::string& credential_source) {
  if (credential_source == "Environment") return environment_keys(environment);
  if (credential_source == "EcsContainer") return container_endpoint(environment);
  if (credential_source == "Ec2InstanceMetadata") return instance_metadata(environment);
  return std::nullopt;
}

Result<void> check_keys(const Profile& profile, const std::string& name,
                        std::initializer_list<cloud::SettingName> settings) {
  for (const cloud::SettingName setting : settings) {
    const std::string key(setting.row.key);
    HANSA_RETURN_IF_ERROR(cloud::check_setting(setting, value_of(profile, key), key + " in " + profile_text(name)));
  }
  return {};
}

// A role has at most one source, and a source has a role. Otherwise Hansa would have to ignore a key.
Result<void> check_role_source(const Profile& profile, const std::string& name) {
  std::vector<std::string> sources = {"source_profile", "credential_source", "web_identity_token_file"};
  std::erase_if(sources, [&profile](const std::string& key) { return value_of(profile, key).empty(); });
  if (sources.size() > 1) {
    return unusable(profile_text(name) + " has both " + sources[0] + " and " + sources[1] + "; remove one of them");
  }
  if (sources.empty() || !value_of(profile, "role_arn").empty()) return {};
  return unusable(profile_text(name) + " has " + sources[0] + " without role_arn; set both");
}

// Follows source_profile to the profile that has credentials of its own, and adds the roles on the way to `roles`.
OptionalSource profile_source(const Environment& environment, const std::string& name, std::vector<Role>& roles) {
  HANSA_RETURN_IF_ERROR(environment.check_profile(name));
  const auto found = environment.profiles.find(name);
  if (found == environment.profiles.end()) {
    if (roles.empty()) return std::nullopt;
    return unusable(profile_text(name) + " is a source_profile but does not exist");
  }
  const Profile& profile = found->second;
  const Role role{.arn = value_of(profile, "role_arn"),
                  .session_name = value_of(profile, "role_session_name"),
                  .external_id = value_of(profile, "external_id"),
                  .duration_seconds = value_of(profile, "duration_seconds")};
  // The keys of a source profile end the chain even if it has a role, so that a profile can be its own source.
  HANSA_TRY(auto keys, profile_keys(profile, name));
  if (keys && (role.arn.empty() || !roles.empty())) return keys;
  HANSA_RETURN_IF_ERROR(
      check_keys(profile, name, {"sso_session", "sso_start_url", "sso_account_id", "sso_role_name", "login_session"}));
  HANSA_RETURN_IF_ERROR(check_role_source(profile, name));
  if (auto command = value_of(profile, "credential_process"); !command.empty() && role.arn.empty()) {
    return CredentialSource(CredentialProcess{std::move(command), "the credential_process of " + profile_text(name)});
  }
  if (role.arn.empty()) {
    if (roles.empty()) return std::nullopt;
    return unusable(profile_text(name) + " is a source_profile but has no credentials");
  }
  if (auto file = value_of(profile, "web_identity_token_file"); !file.empty()) {
    return CredentialSource(WebIdentity{.token_file = std::move(file), .role = role});
  }
  HANSA_RETURN_IF_ERROR(check_keys(profile, name, {"mfa_serial"}));
  if (roles.size() == max_role_chain) return unusable("source_profile forms a cycle through " + profile_text(name));
  roles.insert(roles.begin(), role);
  if (const auto next = value_of(profile, "source_profile"); !next.empty()) {
    return profile_source(environment, next, roles);
  }
  HANSA_TRY(auto source, named_source(environment, value_of(profile, "credential_source")));
  if (source) return source;
  return unusable(profile_text(name) +
                  " has role_arn, so it needs source_profile, web_identity_token_file or a usable credential_source");
}

}  // namespace

Result<CredentialPlan> plan_credentials(const Environment& environment, const ServiceEndpoint& service) {
  std::vector<Role> roles;
  OptionalSource source = environment_keys(environment);
  if (source && !*source) source = environment_web_identity(environment);
  if (source && !*source) source = profile_source(environment, environment.profile_name(), roles);
  if (source && !*source) HANSA_RETURN_IF_ERROR(environment.check({"AWS_CREDENTIAL_FILE"}));
  if (source && !*source) source = container_endpoint(environment);
  if (source && !*source) source = instance_metadata(environment);
  if (!source) return std::move(source).error();
  if (!*source) return unusable(std::string(no_credentials_message) + " (AWS_EC2_METADATA_DISABLED is set)");
  CredentialPlan plan{.source = std::move(**source), .roles = std::move(roles)};
  if (!plan.roles.empty() || std::holds_alternative<WebIdentity>(plan.source)) {
    HANSA_TRY(plan.sts, resolve_sts(service, environment));
  }
  return plan;
}

std::string without_line_end(std::string text) {
  text.erase(text.find_last_not_of(" \r\n") + 1);
  return text;
}

}  // namespace hansa::aws
