#include "extensions/bearer/workload_issuer.h"

namespace hansa::bearer {

jose::IssuerOptions issuer_options(const WorkloadSettings& settings) {
  jose::IssuerOptions options{.issuer = settings.issuer, .check_token_issuer = settings.check_token_issuer};
  options.token_file = settings.token_file;
  options.allowed_hosts = settings.allowed_hosts;
  options.allowed_hosts_key = "http.auth.bearer.oidc[].allowedHosts";
  options.tls.authorities = settings.ca_text;
  if (!settings.ca_file.empty()) options.tls.ca_files = {settings.ca_file};
  options.tls.system_authorities = settings.ca_text.empty() && settings.ca_file.empty();
  return options;
}

io::Task<Result<VerifiedToken>> WorkloadIssuer::verify(const jose::Token& token) {
  HANSA_CO_TRY(KeyVersion keys, co_await issuer_->verify(token, audiences_));
  HANSA_CO_TRY(auth::Identity identity, mapper_.map(token.claims.json));
  co_return VerifiedToken{.login = {.identity = std::move(identity), .issuer = name_},
                          .valid_until = *token.claims.expires,
                          .keys = std::move(keys)};
}

}  // namespace hansa::bearer
