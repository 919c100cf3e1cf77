// Accepts the ID tokens that Kubernetes and CI systems give to their workloads. Such a token proves only an identity,
// so the configured policy decides what the workload may do.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "extensions/bearer/claim_mapper.h"
#include "extensions/bearer/settings.h"
#include "extensions/bearer/token_issuer.h"
#include "net/jose/issuer.h"

namespace hansa::bearer {

jose::IssuerOptions issuer_options(const WorkloadSettings& settings);

class WorkloadIssuer final : public TokenIssuer {
 public:
  // `name` becomes auth::Login::issuer.
  WorkloadIssuer(std::shared_ptr<jose::Issuer> issuer, std::vector<std::string> audiences, ClaimMapper mapper,
                 std::string name = {})
      : issuer_(std::move(issuer)),
        audiences_(std::move(audiences)),
        mapper_(std::move(mapper)),
        name_(std::move(name)) {}

  bool may_have_issued(const jose::Claims& claims) const override { return issuer_->options().is_named_by(claims); }
  io::Task<Result<VerifiedToken>> verify(const jose::Token& token) override;
  KeyVersion key_version() override { return issuer_->fresh_provider(); }

 private:
  const std::shared_ptr<jose::Issuer> issuer_;
  const std::vector<std::string> audiences_;
  const ClaimMapper mapper_;
  const std::string name_;
};

}  // namespace hansa::bearer
