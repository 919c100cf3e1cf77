// The trust material: public keys, certificates, and Sigstore's roots and identities. This module calls all of them
// "keys".
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace re2 {
class RE2;
}

namespace hansa::trust {

inline constexpr std::size_t max_upload_bytes = 64 * KiB;
inline constexpr std::size_t max_keys_per_upload = 50;  // They must fit one commit.
inline constexpr std::size_t max_keys_per_store = 256;
inline constexpr std::size_t max_key_name_bytes = 64;
inline constexpr std::size_t short_id_digits = 12;

// What a key is trusted for. The three after the first are the types of notation's trust stores.
enum class Store : std::uint8_t {
  cosign,
  ca,                 // Signatures of the scheme notary.x509.
  signing_authority,  // Signatures of the scheme notary.x509.signingAuthority.
  tsa,                // Timestamps.
  cosign_ca,          // Signatures of cosign whose certificate leads to it and is valid now.
  sigstore_root,      // A trusted_root.json. A keyless signature needs both a root and an identity.
  identity,           // Keyless signatures of an Identity that any such root vouches for.
};
// The names are "cosign", "ca", "signingAuthority", "tsa", "cosignCa", "sigstoreRoot" and "identity".
std::string_view to_string(Store store);
std::optional<Store> parse_store(std::string_view name);
inline bool is_for_cosign(Store store) {
  return store == Store::cosign || store >= Store::cosign_ca;
}

struct Key {
  Store store = Store::cosign;
  std::string id = {};         // The SHA-256 of `der`, in hexadecimal.
  std::string der = {};        // A SubjectPublicKeyInfo or a certificate. For the last two stores it is JSON.
  std::string algorithm = {};  // Such as "ECDSA P-256".
  std::string subject = {};    // Only for certificates, like the next one.
  std::string expires = {};    // In the format of RFC 3339.
  // The following are set when the key is stored.
  std::string name = {};
  std::string added_at = {};  // In the format of RFC 3339.
  std::string added_by = {};  // A user, or where the key came from.
  bool suspended = false;     // A restore has brought it back, and it is not trusted until the operator resumes it.

  std::string pem() const;  // Returns JSON as it is.
};

// The signers of one identity provider. Its JSON form is {"issuer", and "identity" or "identityRegexp"}.
struct Identity {
  std::string issuer;
  std::shared_ptr<const re2::RE2> names;  // It must match the whole name.

  bool matches(const std::string& provider, const std::string& name) const;
};
Result<Identity> parse_identity(std::string_view json);  // Fails with ErrorCode::invalid.

// Parses JSON for a root or an identity, PEM public keys for Store::cosign, and otherwise PEM or DER certificates.
// Refuses the whole text if it has a private key, or anything that the store cannot use. The result has no duplicates.
// Fails with ErrorCode::invalid.
Result<std::vector<Key>> parse_upload(Store store, std::string_view content);

// Accepts letters, digits and "._@-", starting with a letter or a digit. Fails with ErrorCode::invalid.
Result<void> check_key_name(std::string_view name);

}  // namespace hansa::trust
