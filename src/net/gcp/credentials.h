// Credentials obtains and renews the access token of a Google identity, and signs on its behalf.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <string>

#include "net/cloud/credential_cache.h"
#include "net/cloud/oauth.h"
#include "net/gcp/identity.h"

namespace hansa::gcp {

inline constexpr const char* storage_scope = "https://www.googleapis.com/auth/devstorage.read_write";

class Credentials {
 public:
  // `ports` must outlive this object. `scope` limits the tokens of service accounts.
  Credentials(const cloud::DriverPorts& ports, Identity identity, const std::string& scope = storage_scope);

  const Identity& identity() const { return identity_; }
  io::Task<Result<std::string>> access_token() { return token_.get(); }
  // Discards the token after the service has rejected it.
  void invalidate() { token_.invalidate(); }

  // Returns the email address of the service account. Fails with ErrorCode::unsupported if the identity is not one.
  io::Task<Result<std::string>> signer();
  // Returns the raw signature of the service account, from its key if that is here and else from the IAM service.
  // Fails with ErrorCode::unsupported if the service refuses.
  io::Task<Result<std::string>> sign(std::string message);

 private:
  io::Task<Result<cloud::Expiring<std::string>>> fetch_signer();

  const cloud::DriverPorts& ports_;
  const Identity identity_;
  cloud::CredentialCache<std::string> source_token_;  // Used only with impersonation.
  cloud::CredentialCache<std::string> token_;
  cloud::CredentialCache<std::string> signer_;
};

}  // namespace hansa::gcp
