#include "extensions/trust/cosign.h"

#include <fmt/core.h>

#include <openssl/evp.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "extensions/trust/openssl.h"

namespace hansa::trust {
namespace {

constexpr std::string_view in_toto_type = "application/vnd.in-toto+json";

Result<CosignClaim> cosign_claim(std::string message, std::string_view encoded_signature) {
  if (message.size() > max_payload_bytes) return invalid_signature("its payload is too large");
  auto signature = crypto::base64_decode(encoded_signature);
  if (!signature || signature->empty() || signature->size() > max_signature_bytes) {
    return invalid_signature("its signature value is missing or malformed");
  }
  return CosignClaim{.message = std::move(message), .signature = *std::move(signature)};
}

bool names_subject(const Json& statement, const oci::Digest& subject) {
  const Json& subjects = json_member(statement, "subject");
  const std::string algorithm(to_string(subject.algorithm()));
  const std::string hex = subject.hex();
  return subjects.is_array() && std::any_of(subjects.begin(), subjects.end(), [&](const Json& entry) {
           return json_text(json_member(entry, "digest"), algorithm) == hex;
         });
}

// Unlike in JWS, an ECDSA signature is in DER, and its hash function need not match the curve.
bool verifies_der(const CosignClaim& claim, EVP_PKEY* key, const char* hash) {
  const Owned<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  return context && EVP_DigestVerifyInit_ex(context.get(), nullptr, hash, nullptr, nullptr, key, nullptr) == 1 &&
         EVP_DigestVerify(context.get(), octets(claim.signature), claim.signature.size(), octets(claim.message),
                          claim.message.size()) == 1;
}

}  // namespace

Result<CosignClaim> read_bundle(std::string_view bundle, const oci::Digest& subject) {
  const Json json = parse_json(bundle);
  const Json& envelope = json_member(json, "dsseEnvelope");
  const Json& signatures = json_member(envelope, "signatures");
  const auto payload = crypto::base64_decode(json_text(envelope, "payload"));
  if (!payload || json_text(envelope, "payloadType") != in_toto_type || !signatures.is_array() ||
      signatures.size() != 1) {
    return invalid_signature("it is not a Sigstore bundle with one signature of an in-toto statement");
  }
  const Json statement = parse_json(*payload);
  if (json_text(statement, "predicateType") != cosign_predicate) {
    return invalid_signature("it is an attestation, not a signature");
  }
  if (!names_subject(statement, subject)) return wrong_digest();
  // This is the pre-authentication encoding of the DSSE protocol.
  std::string message = fmt::format("DSSEv1 {} {} {} {}", in_toto_type.size(), in_toto_type, payload->size(), *payload);
  return cosign_claim(std::move(message), json_text(signatures.front(), "sig"));
}

Result<CosignClaim> read_simple_signing(std::string_view payload, std::string_view signature,
                                        const oci::Digest& subject) {
  const Json json = parse_json(payload);
  const Json& image = json_member(json_member(json, "critical"), "image");
  const std::string digest = json_text(image, "docker-manifest-digest");
  if (digest.empty()) return invalid_signature("its payload names no manifest");
  if (digest != subject.text()) return wrong_digest();
  return cosign_claim(std::string(payload), signature);
}

bool is_signed_by(const CosignClaim& claim, const jose::PublicKey& key) {
  const ErrorQueueGuard errors;
  for (const jose::Algorithm as_in_jws : {jose::Algorithm::rs256, jose::Algorithm::eddsa}) {
    if (key.permits(as_in_jws)) return key.verifies(as_in_jws, claim.message, claim.signature);
  }
  // cosign 2 always hashes with SHA-256, and cosign 3 with the function that matches the curve.
  EVP_PKEY* const material = key.material.get();
  return verifies_der(claim, material, "SHA256") ||
         (key.permits(jose::Algorithm::es384) && verifies_der(claim, material, "SHA384")) ||
         (key.permits(jose::Algorithm::es512) && verifies_der(claim, material, "SHA512"));
}

}  // namespace hansa::trust
