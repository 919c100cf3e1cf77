// cosign's two signature formats. Private to this module. The parsers accept any input, and fail with
// invalid_signature() or wrong_digest().
#pragma once

#include <string_view>

#include "base/oci/digest.h"
#include "base/result.h"
#include "extensions/trust/claims.h"
#include "net/jose/key.h"

namespace hansa::trust {

// Distinguishes a signature from an attestation, which has the same format.
inline constexpr std::string_view cosign_predicate = "https://sigstore.dev/cosign/sign/v1";

// Reads a Sigstore bundle with a DSSE envelope around an in-toto statement.
Result<CosignClaim> read_bundle(std::string_view bundle, const oci::Digest& subject);
// The annotations of a "simple signing" layer (cosign's SIGNATURE_SPEC.md). All but the first may be empty.
struct SimpleSigning {
  std::string signature;          // In base64.
  std::string certificates = {};  // In PEM format, starting with the signer's.
  std::string log_entry = {};     // In JSON, like the next one.
  std::string timestamp = {};
};
// Reads a "simple signing" payload.
Result<CosignClaim> read_simple_signing(std::string_view payload, const SimpleSigning& annotations,
                                        const oci::Digest& subject);

bool is_signed_by(const CosignClaim& claim, const jose::PublicKey& key);

}  // namespace hansa::trust
