#include "extensions/trust/cosign.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/json.h"
#include "extensions/trust/certificate.h"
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

// Returns null unless `chain` has usable certificates.
std::shared_ptr<CertifiedSigner> certified_signer(std::vector<std::string> chain) {
  const ErrorQueueGuard errors;
  if (chain.empty() || chain.size() > max_chain_length) return nullptr;
  const auto signer = std::make_shared<CertifiedSigner>();
  for (const std::string& der : chain) {
    const auto certificate = Certificate::parse_first(der);
    if (!certificate) return nullptr;
    const Period own = certificate->validity();
    if (&der == &chain.front()) {
      signer->validity = own;
      signer->name = certificate->alternative_name();
      signer->issuer = signer->name.empty() ? "" : certificate->identity_provider();
      if (signer->name.empty()) signer->name = certificate->subject();
    }
    signer->validity = {std::max(signer->validity.from, own.from), std::min(signer->validity.until, own.until)};
  }
  signer->chain = std::move(chain);
  return signer;
}

std::shared_ptr<CertifiedSigner> signer_of_bundle(const Json& bundle, const oci::Digest& subject) {
  const Json& material = json_member(bundle, "verificationMaterial");
  std::vector<std::string> chain;
  const auto append = [&chain](const Json& certificate) {
    if (certificate.is_object())
      chain.push_back(crypto::base64_decode(json_string(certificate, "rawBytes")).value_or(""));
  };
  append(json_member(material, "certificate"));
  for (const Json& certificate : json_member(json_member(material, "x509CertificateChain"), "certificates"))
    append(certificate);
  const auto signer = certified_signer(std::move(chain));
  if (!signer || signer->issuer.empty()) return signer;
  // cosign gets what was parsed here, so that the two cannot read the text differently.
  signer->bundle = format_json({{"mediaType", json_string(bundle, "mediaType")},
                                {"verificationMaterial", material},
                                {"dsseEnvelope", json_member(bundle, "dsseEnvelope")}});
  signer->artifact = subject.text();
  signer->is_statement = true;
  return signer;
}

// cosign 3.0.4 verifies its older format only against the public instance or a mirror of it, but accepts the same facts
// with any trusted root as a bundle of version 0.1 (sigstore/protobuf-specs).
std::shared_ptr<CertifiedSigner> signer_of_annotations(const SimpleSigning& annotations, std::string_view payload) {
  std::vector<std::string> chain;
  for (jose::PemBlock& block : jose::pem_blocks(annotations.certificates)) chain.push_back(std::move(block.der));
  const auto signer = certified_signer(std::move(chain));
  if (!signer || signer->issuer.empty()) return signer;
  Json material = {{"x509CertificateChain",
                    {{"certificates", Json::array({{{"rawBytes", crypto::base64_encode(signer->chain.front())}}})}}}};
  const Json logged = parse_json(annotations.log_entry);
  if (const Json& entry = json_member(logged, "Payload"); entry.is_object()) {
    const auto log_id = oci::Digest::parse("sha256:" + json_string(entry, "logID"));
    material["tlogEntries"].push_back(
        {{"logIndex", json_text(entry, "logIndex")},
         {"logId", {{"keyId", log_id ? crypto::base64_encode(as_text(log_id->hash())) : ""}}},
         {"kindVersion", {{"kind", "hashedrekord"}, {"version", "0.0.1"}}},
         {"integratedTime", json_text(entry, "integratedTime")},
         {"inclusionPromise", {{"signedEntryTimestamp", json_string(logged, "SignedEntryTimestamp")}}},
         {"canonicalizedBody", json_string(entry, "body")}});
  }
  if (const auto stamp = find_json_string(parse_json(annotations.timestamp), "SignedRFC3161Timestamp")) {
    material["timestampVerificationData"]["rfc3161Timestamps"].push_back({{"signedTimestamp", *stamp}});
  }
  const Json hash = {{"algorithm", "SHA2_256"}, {"digest", crypto::base64_encode(crypto::sha256(payload))}};
  signer->bundle = format_json({{"mediaType", "application/vnd.dev.sigstore.bundle+json;version=0.1"},
                                {"verificationMaterial", std::move(material)},
                                {"messageSignature", {{"messageDigest", hash}, {"signature", annotations.signature}}}});
  signer->artifact = "sha256:" + crypto::sha256_hex(payload);
  return signer;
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
  HANSA_TRY(CosignClaim claim, cosign_claim(std::move(message), json_text(signatures.front(), "sig")));
  claim.signer = signer_of_bundle(json, subject);
  return claim;
}

Result<CosignClaim> read_simple_signing(std::string_view payload, const SimpleSigning& annotations,
                                        const oci::Digest& subject) {
  const Json json = parse_json(payload);
  const Json& image = json_member(json_member(json, "critical"), "image");
  const std::string digest = json_text(image, "docker-manifest-digest");
  if (digest.empty()) return invalid_signature("its payload names no manifest");
  if (digest != subject.text()) return wrong_digest();
  HANSA_TRY(CosignClaim claim, cosign_claim(std::string(payload), annotations.signature));
  claim.signer = signer_of_annotations(annotations, payload);
  return claim;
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
