#include "store/object_store/azure/account.h"

#include <map>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/crypto/base64.h"
#include "net/cloud/provider_settings.h"
#include "net/http/protocol/text.h"

#include "base/strings.h"

namespace hansa::object_store::azure {
namespace {

// Microsoft publishes this account for its emulator.
constexpr const char* development_account =
    "AccountName=devstoreaccount1;BlobEndpoint=http://127.0.0.1:10000/devstoreaccount1;AccountKey="
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

Error bad_setting(std::string message) {
  return make_error(ErrorCode::invalid, Subject::config, std::move(message));
}

Result<void> set_endpoint(Account& account, const std::string& url, std::string setting) {
  auto endpoint = cloud::parse_endpoint(url);
  if (!endpoint) return bad_setting(setting + ": " + endpoint.error().message);
  account.endpoint = std::move(*endpoint);
  account.endpoint_setting = std::move(setting);
  return {};
}

Result<void> set_key(Account& account, const std::string& base64) {
  auto bytes = crypto::base64_decode(base64);
  if (!bytes || bytes->empty()) return bad_setting(account.origin + ": the account key is missing or not in base64");
  account.credentials = SharedKey{std::move(*bytes)};
  return {};
}

// Returns the fields of "Name=value;Name=value" by their lower-case names.
std::map<std::string, std::string> connection_fields(std::string_view text) {
  std::map<std::string, std::string> fields;
  for (const auto piece : std::views::split(text, ';')) {
    const std::string_view field = http::trimmed(std::string_view(piece));
    const std::size_t equals = field.find('=');
    if (equals == std::string_view::npos) continue;
    std::string name(field.substr(0, equals));
    name = strings::lower(name);
    fields[name] = field.substr(equals + 1);
  }
  return fields;
}

Result<void> apply_connection_string(Account& account, const AzureSettings& settings, const std::string& section) {
  account.origin = section + ".connectionstring";
  auto fields = connection_fields(settings.connection_string);
  if (http::same_name(fields["usedevelopmentstorage"], "true")) fields = connection_fields(development_account);
  const auto field_or = [&fields](const char* name, const std::string& fallback) {
    return fields[name].empty() ? fallback : fields[name];
  };
  account.name = field_or("accountname", account.name);
  if (settings.service_url.empty()) {
    const std::string usual = field_or("defaultendpointsprotocol", "https") + "://" + account.name + ".blob." +
                              field_or("endpointsuffix", settings.realm);
    HANSA_RETURN_IF_ERROR(set_endpoint(account, field_or("blobendpoint", usual), account.origin));
  }
  if (!fields["accountkey"].empty()) return set_key(account, fields["accountkey"]);
  const std::string& signature = fields["sharedaccesssignature"];
  if (signature.empty()) return bad_setting(account.origin + " has neither AccountKey nor SharedAccessSignature");
  account.credentials = SharedAccessSignature{signature.substr(signature.starts_with('?') ? 1 : 0)};
  return {};
}

Result<std::string> entra_token_url(const cloud::DriverPorts& ports, const std::string& realm,
                                    const std::string& tenant) {
  HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"AZURE_REGIONAL_AUTHORITY_NAME", "MSAL_FORCE_REGION"}));
  std::string authority = ports.environment("AZURE_AUTHORITY_HOST");
  if (authority.empty()) {
    authority = "login.microsoftonline.com";
    if (realm == "core.chinacloudapi.cn") authority = "login.chinacloudapi.cn";
    if (realm == "core.usgovcloudapi.net") authority = "login.microsoftonline.us";
  }
  const auto endpoint = cloud::parse_endpoint(authority);
  if (!endpoint) return bad_setting("AZURE_AUTHORITY_HOST: " + endpoint.error().message);
  return endpoint->url() + "/" + http::percent_encode(tenant, "") + "/oauth2/v2.0/token";
}

Result<void> apply_managed_identity(Account& account, const cloud::DriverPorts& ports, const std::string& section) {
  cloud::Query query = {{"api-version", "2018-02-01"}, {"resource", "https://storage.azure.com"}};
  if (const std::string id = ports.environment("AZURE_CLIENT_ID"); !id.empty()) query.emplace_back("client_id", id);
  const std::string endpoint = ports.environment("IDENTITY_ENDPOINT");
  const std::string secret = ports.environment("IDENTITY_HEADER");
  if (endpoint.empty()) {
    HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"MSI_ENDPOINT", "AZURE_POD_IDENTITY_AUTHORITY_HOST"}));
    account.origin =
        "the managed identity (used because neither " + section + " nor the environment selects other credentials)";
    account.credentials = ManagedIdentity{
        "http://169.254.169.254/metadata/identity/oauth2/token?" + cloud::encode_query(query), {{"Metadata", "true"}}};
    return {};
  }
  if (secret.empty()) {
    HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"MSI_ENDPOINT", "IMDS_ENDPOINT"}));
    return bad_setting("IDENTITY_ENDPOINT is set without IDENTITY_HEADER; set both, or set " + section +
                       ".credentials");
  }
  HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"IDENTITY_SERVER_THUMBPRINT"}));
  query.front().second = "2019-08-01";  // App Service and Container Apps.
  account.origin = "the managed identity at IDENTITY_ENDPOINT";
  account.credentials = ManagedIdentity{endpoint + "?" + cloud::encode_query(query), {{"X-IDENTITY-HEADER", secret}}};
  return {};
}

Result<void> apply_default_chain(Account& account, const cloud::DriverPorts& ports, const AzureSettings& settings,
                                 const std::string& section) {
  HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"AZURE_TOKEN_CREDENTIALS"}));
  const std::string selected = ports.environment("AZURE_TOKEN_CREDENTIALS");
  const auto permits = [&selected](std::string_view step) {
    return selected.empty() || http::same_name(selected, "prod") || http::same_name(selected, step);
  };
  Application application{
      .token_url = {}, .client_id = ports.environment("AZURE_CLIENT_ID"), .secret = {}, .token_file = {}};
  if (permits("EnvironmentCredential")) {
    application.secret = ports.environment("AZURE_CLIENT_SECRET");
    if (application.secret.empty()) {
      HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_PASSWORD"}));
    }
  }
  if (application.secret.empty() && permits("WorkloadIdentityCredential")) {
    HANSA_RETURN_IF_ERROR(cloud::check_variables(ports, {"AZURE_KUBERNETES_TOKEN_PROXY"}));
    application.token_file = ports.environment("AZURE_FEDERATED_TOKEN_FILE");
  }
  if (application.secret.empty() && application.token_file.empty()) {
    if (permits("ManagedIdentityCredential")) return apply_managed_identity(account, ports, section);
    const char* missing = permits("EnvironmentCredential") ? "AZURE_CLIENT_SECRET" : "AZURE_FEDERATED_TOKEN_FILE";
    return bad_setting("AZURE_TOKEN_CREDENTIALS is " + selected + ", so " + missing + " must be set too");
  }
  account.origin = application.secret.empty() ? "AZURE_FEDERATED_TOKEN_FILE" : "AZURE_CLIENT_SECRET";
  const std::string tenant = ports.environment("AZURE_TENANT_ID");
  if (tenant.empty() || application.client_id.empty()) {
    return bad_setting(account.origin + " is set, so AZURE_TENANT_ID and AZURE_CLIENT_ID must be set too");
  }
  HANSA_TRY(application.token_url, entra_token_url(ports, settings.realm, tenant));
  account.credentials = std::move(application);
  return {};
}

}  // namespace

Result<Account> resolve_account(const cloud::DriverPorts& ports, const AzureSettings& settings,
                                const std::string& section) {
  Account account;
  account.name = settings.account;
  if (!settings.service_url.empty()) {
    HANSA_RETURN_IF_ERROR(set_endpoint(account, settings.service_url, section + ".serviceurl"));
  } else {
    HANSA_RETURN_IF_ERROR(
        set_endpoint(account, account.name + ".blob." + settings.realm, section + ".accountname and realm"));
  }
  if (settings.credentials == AzureSettings::Credentials::client_secret) {
    account.origin = section + ".credentials";
    HANSA_TRY(std::string url, entra_token_url(ports, settings.realm, settings.tenant_id));
    account.credentials = Application{std::move(url), settings.client_id, settings.client_secret, {}};
  } else if (settings.credentials == AzureSettings::Credentials::default_chain) {
    HANSA_RETURN_IF_ERROR(apply_default_chain(account, ports, settings, section));
  } else if (!settings.connection_string.empty()) {
    HANSA_RETURN_IF_ERROR(apply_connection_string(account, settings, section));
  } else {
    account.origin = section + ".accountkey";
    HANSA_RETURN_IF_ERROR(set_key(account, settings.account_key));
  }
  if (account.name.empty()) return bad_setting(section + ".accountname is missing");
  if (settings.credentials != AzureSettings::Credentials::shared_key && account.endpoint.scheme != "https") {
    return bad_setting(account.endpoint_setting + " must use https, because access tokens are never sent without TLS");
  }
  return account;
}

}  // namespace hansa::object_store::azure
