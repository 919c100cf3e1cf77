// Checks a notation signature (Notary Project, signature-specification.md). Private to this module.
#pragma once

#include <string_view>

#include "base/oci/manifest.h"
#include "base/result.h"
#include "extensions/trust/claims.h"

namespace hansa::trust {

inline constexpr std::string_view jws_type = "application/jose+json";
inline constexpr std::string_view cose_type = "application/cose";

// Checks the envelope's integrity, its attributes, its chain and that it names `subject`. It accepts any input, and
// fails with invalid_signature() or wrong_digest().
Result<NotationClaim> read_notation(std::string_view media_type, std::string_view envelope,
                                    const oci::Descriptor& subject);

}  // namespace hansa::trust
