#include "net/jose/issuer.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "net/cloud/exchange.h"
#include "net/cloud/url.h"

namespace hansa::jose {
namespace {

constexpr int max_document_redirects = 5;

// Returns empty text if there is no token file.
io::Task<Result<std::string>> read_issuer_token(io::Disk* disk, std::string path) {
  if (path.empty()) co_return std::string();
  HANSA_ASSERT(disk != nullptr, "a token file needs a disk");
  HANSA_CO_TRY(std::string token, co_await cloud::read_credential_file(*disk, path));
  token.erase(token.find_last_not_of(" \t\r\n") + 1);
  if (!token.empty() && std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; })) co_return token;
  co_return make_error(ErrorCode::unavailable, "the tokenFile " + path + " must contain one token and nothing else");
}

// `options` must outlive the task.
io::Task<Result<std::string>> fetch_document(io::HttpClient& http, std::string address, const IssuerOptions& options,
                                             std::string token) {
  HANSA_CO_TRY(cloud::Url url, cloud::parse_url(address));
  for (int redirects = 0; redirects <= max_document_redirects; ++redirects) {
    io::HttpExchange request;
    request.url = url.text();
    request.headers = {{"Accept", "application/json, application/jwk-set+json"}, {"Cache-Control", "no-cache"}};
    request.tls = options.tls;
    const bool with_token = !token.empty() && redirects == 0 && may_receive_token(address, options);
    if (with_token) request.headers.push_back({"Authorization", "Bearer " + token});
    HANSA_CO_TRY(io::HttpAnswer answer, co_await http.send(std::move(request)));
    if (answer.status == 200) co_return co_await io::read_to_end(std::move(answer.body), max_key_set_bytes);
    const std::optional<std::string> location = cloud::redirect_location(answer);
    if (!location) {
      std::string problem = fmt::format("{}{} answered with status {}", url.origin, url.path, answer.status);
      if (answer.status == 401 || answer.status == 403) {
        problem += with_token ? " to the token of tokenFile" : " to a request without a token";
      }
      co_return make_error(ErrorCode::unavailable, std::move(problem));
    }
    HANSA_CO_TRY(url, cloud::resolve_url(url, *location));
  }
  co_return make_error(ErrorCode::unavailable, url.origin + url.path + " redirects too often");
}

Result<void> verify_with(const Provider& provider, const Token& token) {
  const std::vector<Algorithm>& listed = provider.algorithms;
  if (!listed.empty() && std::ranges::find(listed, token.algorithm) == listed.end()) {
    return make_error(ErrorCode::unauthenticated, "the token uses an algorithm that its issuer does not list");
  }
  return verify_signature(token, provider.keys);
}

cloud::OutgoingPolicy outgoing_policy_of(const IssuerOptions& options) {
  cloud::OutgoingPolicy policy{.origins = {},
                               .verifies_tls = options.tls.verify,
                               .allowed_hosts = options.allowed_hosts,
                               .key = options.allowed_hosts_key};
  for (const std::string& configured : {options.issuer, discovery_url(options)}) {
    if (const auto url = cloud::parse_url(configured)) policy.origins.push_back(url->origin);
  }
  return policy;
}

}  // namespace

Issuer::Issuer(io::HttpClient& http, io::Clock& clock, Logger& log, IssuerOptions options, io::Disk* disk)
    : http_(http, outgoing_policy_of(options)),
      clock_(clock),
      disk_(disk),
      options_(std::move(options)),
      cache_(clock, log, options_.issuer, issuer_refresh_interval, [this] { return fetch(); }) {}

io::Task<Result<std::shared_ptr<const Provider>>> Issuer::provider() {
  return cache_.get();
}

io::Task<Result<std::shared_ptr<const Provider>>> Issuer::verify(const Token& token,
                                                                 const std::vector<std::string>& audiences) {
  HANSA_ASSERT(!audiences.empty(), "a provider signs tokens for many audiences, so one must be expected");
  // The claims come first, so that a token which is useless anyway causes no fetch.
  if (!options_.is_named_by(token.claims))
    co_return make_error(ErrorCode::unauthenticated, "the token has another issuer");
  HANSA_CO_RETURN_IF_ERROR(check_claims(token.claims, {.audiences = audiences}, clock_.wall()));
  co_return co_await cache_.get_passing([&token](const Provider& provider) { return verify_with(provider, token); });
}

io::Task<Result<Provider>> Issuer::fetch() {
  HANSA_CO_TRY(const std::string token, co_await read_issuer_token(disk_, options_.token_file));
  HANSA_CO_TRY(const std::string document, co_await fetch_document(http_, discovery_url(options_), options_, token));
  HANSA_CO_TRY(Provider provider, parse_discovery(document, options_));
  HANSA_CO_TRY(const std::string keys, co_await fetch_document(http_, provider.jwks_uri, options_, token));
  HANSA_CO_TRY(provider.keys, parse_jwks(keys));
  co_return provider;
}

}  // namespace hansa::jose
