// The two envelopes of a notation signature (Notary Project, signature-envelope-jws.md and signature-envelope-cose.md).
// Private to this module. The parsers accept any input, verify nothing, and fail with invalid_signature().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/jose/key.h"

namespace hansa::trust {

namespace header {
inline constexpr const char* scheme = "io.cncf.notary.signingScheme";
inline constexpr const char* signing_time = "io.cncf.notary.signingTime";
inline constexpr const char* authentic_time = "io.cncf.notary.authenticSigningTime";
inline constexpr const char* expiry = "io.cncf.notary.expiry";
inline constexpr const char* timestamp = "io.cncf.notary.timestampSignature";
}  // namespace header

// Times are seconds since 1970. An absent text is empty.
struct Envelope {
  std::string signed_bytes;
  std::string signature;
  std::string payload;
  // The protected header.
  std::optional<jose::Algorithm> algorithm;
  std::string content_type;
  std::string scheme;
  std::vector<std::string> critical;
  std::optional<std::int64_t> signing_time;
  std::optional<std::int64_t> authentic_time;
  std::optional<std::int64_t> expiry;
  // The unprotected header.
  std::vector<std::string> chain;  // In DER, starting with the signer's certificate.
  std::string timestamp;
};

Result<Envelope> parse_jws(std::string_view json);   // The flattened serialization of RFC 7515, section 7.2.2.
Result<Envelope> parse_cose(std::string_view cbor);  // COSE_Sign1_Tagged of RFC 9052, section 4.2.

}  // namespace hansa::trust
