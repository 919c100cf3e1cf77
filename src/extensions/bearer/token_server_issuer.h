// Accepts the tokens of a token server. Such a token carries its own rights (extensions/bearer/grants.h).
//
// A token must have an expiry. Unless audiences are configured, it must name either no audience, as in zot's examples,
// or the service that the challenge or the upstream token endpoint names. Otherwise another registry that trusts the
// same token server could present its clients' tokens here.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "extensions/bearer/server_keys.h"
#include "extensions/bearer/settings.h"
#include "extensions/bearer/token_issuer.h"

namespace hansa::bearer {

class TokenServerIssuer final : public TokenIssuer {
 public:
  TokenServerIssuer(const io::Clock& clock, const Settings& settings, std::shared_ptr<ServerKeys> keys);

  bool may_have_issued(const jose::Claims& claims) const override {
    return issuer_.empty() || claims.issuer == issuer_;
  }
  io::Task<Result<VerifiedToken>> verify(const jose::Token& token) override;
  KeyVersion key_version() override { return keys_->version(); }

 private:
  const io::Clock& clock_;
  const std::string issuer_;
  const std::vector<std::string> audiences_;
  const bool requires_audience_;
  const std::shared_ptr<ServerKeys> keys_;
};

}  // namespace hansa::bearer
