// Turns the evidence of a signature into a verdict. Private to this module. The functions are pure.
#pragma once

#include <cstdint>
#include <string>

#include "extensions/trust/claims.h"
#include "extensions/trust/key_ring.h"
#include "extensions/trust/verdict.h"

namespace hansa::trust {

// The outcome of the search for the cosign key that made a signature, or for the root that certifies its timestamp.
// This is the only expensive step that depends on the stored keys.
struct Match {
  std::string key_id = {};  // Empty if none was found.
  std::uint64_t tried = 0;  // No key up to this RingKey::serial fits.
};

// Returns true if update_match() would compute nothing.
bool is_settled(const Evidence& evidence, const Match& match, const KeyRing& ring);
Match update_match(const Evidence& evidence, const Match& match, const KeyRing& ring);

// Follows the strict level of notation's trust policy, with "verifyTimestamp": "afterCertExpiry" and without
// revocation checks. `now` is in seconds since 1970. The result has no digest. REQUIRES: is_settled().
SignatureVerdict judge(const Evidence& evidence, const Match& match, const KeyRing& ring, std::int64_t now);

}  // namespace hansa::trust
