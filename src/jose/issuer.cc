#include "jose/issuer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "cloud/exchange.h"
#include "cloud/url_reference.h"

namespace hansa::jose {
namespace {

constexpr int max_document_redirects = 5;

io::Task<Result<std::string>> fetch_document(io::HttpClient& http, std::string address, io::HttpTls tls) {
  HANSA_CO_TRY(cloud::Url url, cloud::parse_url(address));
  for (int redirects = 0; redirects <= max_document_redirects; ++redirects) {
    io::HttpExchange request;
    request.url = url.text();
    request.headers = {{"Accept", "application/json, application/jwk-set+json"}, {"Cache-Control", "no-cache"}};
    request.tls = tls;
    HANSA_CO_TRY(io::HttpAnswer answer, co_await http.send(std::move(request)));
    if (answer.status == 200) co_return co_await io::read_to_end(std::move(answer.body), max_key_set_bytes);
    const std::optional<std::string> location = cloud::redirect_location(answer);
    if (!location) {
      co_return make_error(ErrorCode::unavailable,
                           url.origin + url.path + " answered with status " + std::to_string(answer.status));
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

}  // namespace

Issuer::Issuer(io::HttpClient& http, io::Clock& clock, Logger& log, IssuerOptions options)
    : http_(http),
      clock_(clock),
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
  HANSA_CO_CHECK(check_claims(token.claims, {.audiences = audiences}, clock_.wall()));
  co_return co_await cache_.get_passing([&token](const Provider& provider) { return verify_with(provider, token); });
}

io::Task<Result<Provider>> Issuer::fetch() {
  HANSA_CO_TRY(const std::string document, co_await fetch_document(http_, discovery_url(options_), options_.tls));
  HANSA_CO_TRY(Provider provider, parse_discovery(document, options_));
  HANSA_CO_TRY(const std::string keys, co_await fetch_document(http_, provider.jwks_uri, options_.tls));
  HANSA_CO_TRY(provider.keys, parse_jwks(keys));
  co_return provider;
}

}  // namespace hansa::jose
