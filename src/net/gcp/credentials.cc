#include "net/gcp/credentials.h"

#include <cstdint>
#include <utility>
#include <variant>

#include "base/crypto/base64.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "net/cloud/timestamp.h"
#include "net/http/protocol/text.h"

namespace hansa::gcp {
namespace {

constexpr const char* platform_scope = "https://www.googleapis.com/auth/cloud-platform";  // The IAM service needs it.
constexpr std::int64_t assertion_lifetime_seconds = 3600;
constexpr std::int64_t assertion_backdating_seconds = 10;  // Google refuses an assertion from the future.

io::Task<Result<std::string>> sign_on_pool(const SigningKey& key, std::string message) {
  auto sign = [&] { return key.sign(message); };
  co_return co_await io::blocking(io::Pool::disk, sign);
}

cloud::TokenRequest metadata_request(const MetadataServer& server, const char* entry) {
  return {.url = server.url + entry, .headers = {{"Metadata-Flavor", "Google"}}, .local = true};
}

// RFC 7523.
io::Task<Result<cloud::TokenRequest>> assertion_request(const ServiceAccount& account, const char* scope,
                                                        io::WallTime now) {
  const std::int64_t issued = cloud::unix_seconds(now) - assertion_backdating_seconds;
  Json header = {{"alg", "RS256"}, {"typ", "JWT"}};
  if (!account.key_id.empty()) header["kid"] = account.key_id;
  const Json claims = {{"iss", account.email},
                       {"scope", scope},
                       {"aud", account.token_url},
                       {"iat", issued},
                       {"exp", issued + assertion_lifetime_seconds}};
  const std::string content =
      crypto::base64url_encode(format_json(header)) + "." + crypto::base64url_encode(format_json(claims));
  HANSA_CO_TRY(const std::string signature, co_await sign_on_pool(account.key, content));
  co_return cloud::form_request(account.token_url,
                                {{"grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"},
                                 {"assertion", content + "." + crypto::base64url_encode(signature)}});
}

io::Task<Result<std::string>> subject_token(const cloud::DriverPorts& ports, const ExternalAccount& account) {
  std::string text;
  if (!account.subject_file.empty()) {
    HANSA_CO_TRY(text, co_await cloud::read_token_file(ports.disk, account.subject_file));
  } else {
    cloud::TokenRequest request{.url = account.subject_url,
                                .headers = account.subject_headers,
                                .local = account.subject_url.starts_with("http://169.254.")};
    HANSA_CO_TRY(text, co_await cloud::call_token_service(ports, std::move(request)));
  }
  if (!account.subject_field.empty()) text = json_text(parse_json(text), account.subject_field);
  if (text.empty()) co_return make_error(ErrorCode::unauthenticated, "credential_source supplied no token");
  co_return text;
}

// RFC 8693.
io::Task<Result<cloud::TokenRequest>> exchange_request(const cloud::DriverPorts& ports,
                                                       const ExternalAccount& account) {
  HANSA_CO_TRY(const std::string subject, co_await subject_token(ports, account));
  cloud::Query form = {{"grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"},
                       {"audience", account.audience},
                       {"scope", platform_scope},
                       {"requested_token_type", "urn:ietf:params:oauth:token-type:access_token"},
                       {"subject_token_type", account.subject_token_type},
                       {"subject_token", subject}};
  if (!account.user_project.empty() && account.client_id.empty()) {
    form.emplace_back("options", format_json({{"userProject", account.user_project}}));
  }
  cloud::TokenRequest request = cloud::form_request(account.token_url, form);
  if (!account.client_id.empty()) {
    request.headers.emplace_back("Authorization",
                                 "Basic " + crypto::base64_encode(account.client_id + ":" + account.client_secret));
  }
  co_return request;
}

io::Task<Result<cloud::AccessToken>> fetch_source_token(const cloud::DriverPorts& ports, const Identity& identity,
                                                        const std::string& wanted_scope) {
  cloud::TokenRequest request;
  if (const auto* account = std::get_if<ServiceAccount>(&identity.source)) {
    const char* scope = identity.impersonation ? platform_scope : wanted_scope.c_str();
    HANSA_CO_TRY(request, co_await assertion_request(*account, scope, ports.clock.wall()));
  } else if (const auto* external = std::get_if<ExternalAccount>(&identity.source)) {
    HANSA_CO_TRY(request, co_await exchange_request(ports, *external));
  } else if (const auto* user = std::get_if<AuthorizedUser>(&identity.source)) {
    request = cloud::form_request(user->token_url, {{"grant_type", "refresh_token"},
                                                    {"client_id", user->client_id},
                                                    {"client_secret", user->client_secret},
                                                    {"refresh_token", user->refresh_token}});
  } else {
    request = metadata_request(std::get<MetadataServer>(identity.source), "token");
  }
  co_return co_await cloud::request_token(ports, std::move(request));
}

io::Task<Result<cloud::AccessToken>> fetch_token(const cloud::DriverPorts& ports, const Identity& identity,
                                                 const std::string& scope,
                                                 const cloud::CredentialCache<std::string>& source_token) {
  if (!identity.impersonation) co_return co_await fetch_source_token(ports, identity, scope);
  HANSA_CO_TRY(const std::string source, co_await source_token.get());
  const Json body = {{"scope", Json::array({scope})}, {"delegates", identity.impersonation->delegates}};
  const std::string url = identity.impersonation->url + ":generateAccessToken";
  auto token = co_await cloud::request_token(ports, cloud::json_request(url, source, format_json(body)));
  if (!token && token.error().code == ErrorCode::unauthenticated) source_token.invalidate();
  co_return token;
}

}  // namespace

Credentials::Credentials(const cloud::DriverPorts& ports, Identity identity, const std::string& scope)
    : ports_(ports),
      identity_(std::move(identity)),
      source_token_(ports, [ports, who = identity_, scope] { return fetch_source_token(ports, who, scope); }),
      token_(ports, [ports, who = identity_, scope,
                     source = source_token_] { return fetch_token(ports, who, scope, source); }),
      signer_(ports.clock, ports.log, [this] { return fetch_signer(); }) {}

io::Task<Result<cloud::Expiring<std::string>>> Credentials::fetch_signer() {
  std::string email;
  if (identity_.impersonation) {
    const std::string& url = identity_.impersonation->url;
    HANSA_CO_TRY(email, http::percent_decode(url.substr(url.rfind('/') + 1)));
  } else if (const auto* account = std::get_if<ServiceAccount>(&identity_.source)) {
    email = account->email;
  } else if (const auto* server = std::get_if<MetadataServer>(&identity_.source)) {
    HANSA_CO_TRY(email, co_await cloud::call_token_service(ports_, metadata_request(*server, "email")));
  }
  co_return cloud::Expiring<std::string>{std::move(email), std::nullopt};
}

io::Task<Result<std::string>> Credentials::signer() {
  HANSA_CO_TRY(std::string email, co_await signer_.get());
  // For a GKE pod that is not linked to a service account, the metadata server returns the name of the identity pool.
  if (email.contains('@')) co_return email;
  co_return make_error(ErrorCode::unsupported, "only a service account can sign URLs, and the identity from " +
                                                   identity_.origin + " is not one");
}

io::Task<Result<std::string>> Credentials::sign(std::string message) {
  const auto* account = std::get_if<ServiceAccount>(&identity_.source);
  if (account != nullptr && !identity_.impersonation) co_return co_await sign_on_pool(account->key, std::move(message));

  HANSA_CO_TRY(const std::string email, co_await signer());
  std::string url = "https://iamcredentials.googleapis.com/v1/projects/-/serviceAccounts/" + email;
  Json body = {{"payload", crypto::base64_encode(message)}};
  if (identity_.impersonation) {
    url = identity_.impersonation->url;
    body["delegates"] = identity_.impersonation->delegates;
  }
  cloud::CredentialCache<std::string>& caller = identity_.impersonation ? source_token_ : token_;
  HANSA_CO_TRY(const std::string token, co_await caller.get());
  const auto answer =
      co_await cloud::call_token_service(ports_, cloud::json_request(url + ":signBlob", token, format_json(body)));
  if (!answer && answer.error().code == ErrorCode::unauthenticated) {
    co_return make_error(ErrorCode::unsupported, "signing URLs needs the permission iam.serviceAccounts.signBlob on " +
                                                     email + ": " + answer.error().message);
  }
  if (!answer) co_return answer.error();
  auto signature = crypto::base64_decode(json_text(parse_json(*answer), "signedBlob"));
  if (!signature || signature->empty()) co_return make_error(ErrorCode::invalid, "signBlob returned no signature");
  co_return std::move(*signature);
}

}  // namespace hansa::gcp
