// The settings of the SDKs of AWS, Google and Azure that select an identity or an endpoint. Hansa follows each one or
// refuses it by name, because ignoring it would lead to another server or identity than the operator chose. A test
// keeps these tables equal to docs/reference/cloud-settings.md.
//
// Code checks a setting at the point where an SDK would apply it. A setting that another one overrides, or that belongs
// to a later step of a credential chain, is therefore never refused.
#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/cloud/driver_ports.h"

namespace hansa::cloud {

struct ProviderSetting {
  std::string_view variable;  // Empty if the setting exists only in a file. A final '*' stands for any text.
  std::string_view key;       // In an AWS profile or a Google key file, or empty.
  bool is_followed;
  std::string_view text;    // The effect of a followed setting, or the alternative to a refused one.
  std::string_view values;  // The accepted values, in any case and separated by spaces.
};

// Without `values`, every value is accepted.
constexpr ProviderSetting followed(std::string_view variable, std::string_view key, std::string_view effect,
                                   std::string_view values = "") {
  return {variable, key, true, effect, values};
}

// `harmless` lists the values that ask for what Hansa does anyway.
constexpr ProviderSetting refused(std::string_view variable, std::string_view key, std::string_view alternative,
                                  std::string_view harmless = "") {
  return {variable, key, false, alternative, harmless};
}

inline constexpr std::string_view export_aws_login =
    "select another profile whose `credential_process` runs `aws configure export-credentials` for this one";
inline constexpr std::string_view use_azure_identity =
    "use a client secret, a workload identity or an account key instead";
inline constexpr std::string_view use_google_token_source =
    "use a service account's key, or a `credential_source` with a `file` or a `url` that supplies a token";

inline constexpr ProviderSetting aws_settings[] = {
    followed("AWS_ACCESS_KEY_ID", "aws_access_key_id", "the access key"),
    followed("AWS_SECRET_ACCESS_KEY", "aws_secret_access_key", "the secret of the access key"),
    followed("AWS_SESSION_TOKEN", "aws_session_token", "the token of a temporary access key"),
    followed("AWS_ACCESS_KEY", "", "an older name of `AWS_ACCESS_KEY_ID`"),
    followed("AWS_SECRET_KEY", "", "an older name of `AWS_SECRET_ACCESS_KEY`"),
    followed("AWS_SECURITY_TOKEN", "aws_security_token", "an older name of `AWS_SESSION_TOKEN`"),
    followed("AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file", "the token that STS exchanges for the role"),
    followed("AWS_ROLE_ARN", "role_arn", "the role to assume"),
    followed("AWS_ROLE_SESSION_NAME", "role_session_name", "the name of the role's session"),
    followed("", "external_id", "the external ID that the role requires"),
    followed("", "duration_seconds", "the lifetime of the role's credentials"),
    followed("", "source_profile", "the profile whose credentials assume the role"),
    followed("", "credential_source", "the source whose credentials assume the role"),
    followed("", "credential_process", "a command that prints credentials"),
    followed("AWS_PROFILE", "", "the profile to use instead of `default`"),
    followed("AWS_DEFAULT_PROFILE", "", "an older name of `AWS_PROFILE`"),
    followed("AWS_CONFIG_FILE", "", "replaces `~/.aws/config`"),
    followed("AWS_SHARED_CREDENTIALS_FILE", "", "replaces `~/.aws/credentials`"),
    followed("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "", "the path of the credentials at the ECS agent"),
    followed("AWS_CONTAINER_CREDENTIALS_FULL_URI", "", "the URL of a container's credentials"),
    followed("AWS_CONTAINER_AUTHORIZATION_TOKEN", "", "the token for that URL"),
    followed("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "", "a file with that token"),
    followed("AWS_EC2_METADATA_DISABLED", "", "excludes the instance's role if it is `true`"),
    followed("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint", "the URL of the metadata service"),
    followed("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ec2_metadata_service_endpoint_mode",
             "selects the default address of the metadata service", "IPv4 IPv6"),
    followed("AWS_EC2_METADATA_V1_DISABLED", "ec2_metadata_v1_disabled", "forbids IMDSv1", "true false"),
    followed("AWS_REGION", "", "the region, unless the configuration names one"),
    followed("AWS_DEFAULT_REGION", "region", "the region, unless `AWS_REGION` is set"),
    followed("AWS_ENDPOINT_URL_*", "services",
             "the endpoint of one service: `S3`, `STS`, `DYNAMODB`, `ECR` or `SECRETS_MANAGER`"),
    followed("AWS_ENDPOINT_URL", "endpoint_url", "the endpoint of all services"),
    followed("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls",
             "turns off the two settings above", "true false"),
    followed("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint", "selects the FIPS endpoints of all services", "true false"),
    followed("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint",
             "selects the endpoints for IPv4 and IPv6 of all services", "true false"),
    followed("AWS_CA_BUNDLE", "ca_bundle", "a file of certificate authorities for all services"),
    refused("", "sso_session", export_aws_login),
    refused("", "sso_start_url", export_aws_login),
    refused("", "sso_account_id", export_aws_login),
    refused("", "sso_role_name", export_aws_login),
    refused("", "login_session", export_aws_login),
    refused("", "mfa_serial", "use a role that needs no MFA, or replace `role_arn` with a `credential_process`"),
    refused("AWS_CREDENTIAL_FILE", "", "remove it, and put the keys into a profile"),
    refused("AWS_SDK_LOAD_CONFIG", "", "remove it; to ignore `~/.aws/config`, set `AWS_CONFIG_FILE` to an empty file",
            "true 1"),
    refused("AWS_IMDS_USE_IPV6", "imds_use_ipv6", "set `AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE` to `IPv6` instead",
            "false"),
    refused("AWS_STS_REGIONAL_ENDPOINTS", "sts_regional_endpoints", "remove it to use the STS of the region",
            "regional"),
    refused("AWS_S3_US_EAST_1_REGIONAL_ENDPOINT", "s3.us_east_1_regional_endpoint",
            "remove it, or set `regionendpoint` to `https://s3.amazonaws.com`", "regional"),
    refused("", "s3.addressing_style", "set `forcepathstyle` in `storageDriver`", "auto virtual"),
    refused("", "s3.use_accelerate_endpoint", "set `accelerate` in `storageDriver`", "false"),
    refused("", "s3.use_dualstack_endpoint", "set `usedualstack` in `storageDriver`", "false"),
    refused("AWS_ACCOUNT_ID_ENDPOINT_MODE", "account_id_endpoint_mode",
            "set `cacheDriver.endpoint` to the account's endpoint of DynamoDB", "preferred disabled"),
    refused("AWS_ENABLE_ENDPOINT_DISCOVERY", "endpoint_discovery_enabled", "remove it, or set `cacheDriver.endpoint`",
            "auto false"),
    refused("AWS_ENDPOINT_DISCOVERY_ENABLED", "", "remove it, or set `cacheDriver.endpoint`", "auto false"),
};

inline constexpr ProviderSetting google_settings[] = {
    followed("GOOGLE_APPLICATION_CREDENTIALS", "", "the key file, unless the configuration has a key"),
    followed("CLOUDSDK_CONFIG", "", "replaces `~/.config/gcloud`, which holds gcloud's default credentials"),
    followed("GCE_METADATA_HOST", "", "the address of the metadata server"),
    followed("GOOGLE_CLOUD_QUOTA_PROJECT", "quota_project_id", "the project that is billed for requests to a bucket"),
    followed("STORAGE_EMULATOR_HOST", "", "the address of an emulator, which gets no credentials"),
    followed("", "type", "the kind of credentials",
             "service_account authorized_user external_account impersonated_service_account"),
    followed("", "token_uri", "the token service of a service account or a user"),
    followed("", "token_url", "the token service of an external account"),
    followed("", "credential_source.file", "the file with an external account's token"),
    followed("", "credential_source.url", "the URL of an external account's token"),
    followed("", "workforce_pool_user_project", "the project that is billed for a workforce pool"),
    followed("", "service_account_impersonation_url", "the service account to act as"),
    followed("", "delegates", "the service accounts that lead to it"),
    refused("", "credential_source.environment_id", use_google_token_source),
    refused("", "credential_source.executable", use_google_token_source),
    refused("", "credential_source.certificate", use_google_token_source),
    refused("", "source_credentials.service_account_impersonation_url",
            "remove it, and list that service account in `delegates`"),
    refused("GOOGLE_CLOUD_UNIVERSE_DOMAIN", "universe_domain", "use a bucket and credentials of `googleapis.com`",
            "googleapis.com"),
    refused("GCE_METADATA_ROOT", "", "set `GCE_METADATA_HOST`"),
    refused("GCE_METADATA_IP", "", "set `GCE_METADATA_HOST`"),
    refused("GOOGLE_API_USE_CLIENT_CERTIFICATE", "", "remove it, and allow access without a client certificate",
            "false"),
    refused("GOOGLE_API_USE_MTLS_ENDPOINT", "", "remove it, or set `endpoint` in `storageDriver`", "auto never"),
    refused("GOOGLE_API_USE_MTLS", "", "remove it, or set `endpoint` in `storageDriver`", "auto never"),
    refused("EXPERIMENTAL_GOOGLE_API_USE_S2A", "", "remove it, or set `endpoint` in `storageDriver`", "false"),
};

inline constexpr ProviderSetting azure_settings[] = {
    followed("AZURE_TOKEN_CREDENTIALS", "", "limits the chain to one step, unless it is `prod`",
             "prod EnvironmentCredential WorkloadIdentityCredential ManagedIdentityCredential"),
    followed("AZURE_TENANT_ID", "", "the tenant of the application"),
    followed("AZURE_CLIENT_ID", "", "the application, or a user-assigned managed identity"),
    followed("AZURE_CLIENT_SECRET", "", "the secret of the application"),
    followed("AZURE_FEDERATED_TOKEN_FILE", "", "the token of a workload identity"),
    followed("AZURE_AUTHORITY_HOST", "", "the address of Microsoft Entra ID; the default depends on `realm`"),
    followed("IDENTITY_ENDPOINT", "", "the managed identity of App Service or Container Apps"),
    followed("IDENTITY_HEADER", "", "the secret for that endpoint"),
    refused("AZURE_CLIENT_CERTIFICATE_PATH", "", use_azure_identity),
    refused("AZURE_PASSWORD", "", use_azure_identity),
    refused("AZURE_REGIONAL_AUTHORITY_NAME", "", "remove it, and name a regional endpoint in `AZURE_AUTHORITY_HOST`"),
    refused("MSAL_FORCE_REGION", "", "remove it, and name a regional endpoint in `AZURE_AUTHORITY_HOST`",
            "DisableMsalForceRegion"),
    refused("AZURE_KUBERNETES_TOKEN_PROXY", "", "use a federated credential instead of an identity binding"),
    refused("AZURE_POD_IDENTITY_AUTHORITY_HOST", "", use_azure_identity),
    refused("IDENTITY_SERVER_THUMBPRINT", "", use_azure_identity),
    refused("IMDS_ENDPOINT", "", use_azure_identity),
    refused("MSI_ENDPOINT", "", use_azure_identity),
};

// Returns the row with this variable or key, or null.
constexpr const ProviderSetting* find_setting(std::string_view name) {
  using Table = std::span<const ProviderSetting>;
  for (const Table table : {Table(aws_settings), Table(google_settings), Table(azure_settings)}) {
    for (const ProviderSetting& row : table) {
      if (row.variable == name || row.key == name) return &row;
      if (row.variable.ends_with('*') && name.starts_with(row.variable.substr(0, row.variable.size() - 1))) return &row;
    }
  }
  return nullptr;
}

// The variable or key of a row. A name that no table lists does not compile.
struct SettingName {
  consteval SettingName(const char* name) : row(*find_setting(name)) {}  // NOLINT(google-explicit-constructor)
  const ProviderSetting& row;
};

// Fails with ErrorCode::invalid and the alternative, unless `value` is empty or accepted. `where` names the variable,
// or the key and its file. The message does not quote a value that could be a secret.
Result<void> check_setting(SettingName name, std::string_view value, const std::string& where);
// Calls check_setting() for environment variables.
Result<void> check_variables(const DriverPorts& ports, std::initializer_list<SettingName> names);

}  // namespace hansa::cloud
