// What the verification of an image's signatures found (docs/design/signatures.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::trust {

enum class Tool : std::uint8_t { cosign, notation };
std::string_view to_string(Tool tool);  // Returns the name of the enumerator.

enum class Status : std::uint8_t {
  trusted,
  unknown_key,   // No stored key or certificate vouches for it.
  expired,       // The signature or a certificate of its chain is not valid at this time.
  wrong_digest,  // It signs another manifest.
  invalid,       // It is malformed, was altered, is an attestation, or breaks a rule of its specification.
  disabled,      // extensions.trust does not enable its tool.
  pending,       // It could not be read in time. A later call may have another result.
};
std::string_view to_string(Status status);  // Returns the name of the enumerator.

struct SignatureVerdict {
  Tool tool = Tool::cosign;
  std::string digest = {};  // Of the signature manifest, which may hold several signatures.
  Status status = Status::pending;
  // Why it is not trusted, as a sentence without a full stop. It quotes nothing from the signature.
  std::string reason = {};
  // The following are set only if it is trusted.
  std::string key_name = {};  // As given by the administrator. Several keys may have the same name.
  std::string key_id = {};    // The SHA-256 of the key or certificate, as 64 hexadecimal digits.
  std::string author = {};    // As in zot: the PEM text of a cosign key, or the name in the signing certificate.
  std::vector<std::string> also = {};  // For a keyless signature, the ids and names of all matching identities.
};

struct Verdict {
  std::vector<SignatureVerdict> signatures;  // Empty if the manifest is unsigned or absent.
  // The list omits some signatures. If the image has a trusted one, the list still has a trusted or a pending one.
  bool truncated = false;

  // Returns a trusted signature by one of the given keys, or null. An entry of `keys` is a name or an id. An empty list
  // accepts every stored key.
  const SignatureVerdict* find_trusted(const std::vector<std::string>& keys = {}) const;
  // Returns true if a signature is pending, so that the lack of a trusted one is not final.
  bool is_pending() const;
  // Says why find_trusted(keys) is null, such as "it has no signature". The text is safe to send to any reader.
  std::string explain(const std::vector<std::string>& keys = {}) const;
};

}  // namespace hansa::trust
