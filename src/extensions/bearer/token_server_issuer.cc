#include "extensions/bearer/token_server_issuer.h"

#include <algorithm>
#include <utility>

#include "extensions/bearer/grants.h"

namespace hansa::bearer {
namespace {

std::vector<std::string> accepted_audiences(const Settings& settings) {
  if (!settings.audiences.empty()) return settings.audiences;
  if (settings.upstream) return {settings.service, settings.upstream->service};
  return {settings.service};
}

}  // namespace

TokenServerIssuer::TokenServerIssuer(const io::Clock& clock, const Settings& settings, std::shared_ptr<ServerKeys> keys)
    : clock_(clock),
      issuer_(settings.issuer),
      audiences_(accepted_audiences(settings)),
      requires_audience_(!settings.audiences.empty()),
      keys_(std::move(keys)) {}

io::Task<Result<VerifiedToken>> TokenServerIssuer::verify(const jose::Token& token) {
  jose::Expectations expected;
  if (!issuer_.empty()) expected.issuers = {issuer_};
  // Servers that are written in Go send an empty string for a missing value.
  const bool names_audience =
      !std::ranges::all_of(token.claims.audiences, [](const auto& name) { return name.empty(); });
  if (requires_audience_ || names_audience) expected.audiences = audiences_;
  HANSA_CO_RETURN_IF_ERROR(jose::check_claims(token.claims, expected, clock_.wall()));
  HANSA_CO_TRY(KeyVersion keys, co_await keys_->verify(token));
  HANSA_CO_TRY(Grants grants, read_grants(token.claims.json, clock_.wall()));
  co_return VerifiedToken{
      .login = {.identity = {.user = token.claims.subject, .groups = {}, .method = auth::Method::bearer},
                .rights = auth::Rights::replaced,
                .policy = std::move(grants.policy)},
      .catalog_policy = std::move(grants.catalog_policy),
      .valid_until = std::min(*token.claims.expires, grants.valid_until),
      .keys = std::move(keys)};
}

}  // namespace hansa::bearer
