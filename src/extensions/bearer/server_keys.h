// The public keys of a token server. Implementations are thread-safe.
#pragma once

#include <memory>
#include <string_view>

#include "base/io/task.h"
#include "base/result.h"
#include "extensions/bearer/settings.h"
#include "extensions/bearer/token_issuer.h"
#include "net/cloud/driver_ports.h"
#include "net/jose/token.h"

namespace hansa::bearer {

class ServerKeys {
 public:
  virtual ~ServerKeys() = default;
  // Returns the version of the keys that verified the signature. Fails like TokenIssuer::verify().
  virtual io::Task<Result<KeyVersion>> verify(const jose::Token& token) = 0;
  // See TokenIssuer::key_version().
  virtual KeyVersion version() = 0;
};

// `text` is the content of the file that http.auth.bearer.cert names. Fails like jose::parse_keys().
Result<std::shared_ptr<ServerKeys>> fixed_keys(std::string_view text);

// Reads the keys from AWS Secrets Manager when they are first needed (see net/jose/refreshing_cache.h). The secret is a
// JSON object that maps each key id to a key in one of the forms of jose::parse_keys(). Blocks while it reads the AWS
// profile files. Fails with ErrorCode::invalid.
Result<std::shared_ptr<ServerKeys>> secret_keys(const cloud::DriverPorts& ports, const SecretSettings& settings);

}  // namespace hansa::bearer
