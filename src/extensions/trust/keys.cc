#include "extensions/trust/keys.h"

#include <absl/time/time.h>
#include <fmt/core.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <ctime>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/json.h"
#include "extensions/trust/certificate.h"
#include "extensions/trust/openssl.h"
#include "net/jose/key.h"

namespace hansa::trust {
namespace {

constexpr std::array<std::string_view, 7> store_names = {"cosign",   "ca",           "signingAuthority", "tsa",
                                                         "cosignCa", "sigstoreRoot", "identity"};
constexpr std::size_t pem_columns = 64;

Error bad_upload(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

std::string algorithm_of(const jose::PublicKey& key) {
  const std::string bits = std::to_string(EVP_PKEY_get_bits(key.material.get()));
  if (key.permits(jose::Algorithm::eddsa)) return "Ed25519";
  return key.permits(jose::Algorithm::rs256) ? "RSA " + bits : "ECDSA P-" + bits;
}

std::string format_seconds(std::time_t seconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromTimeT(seconds), absl::UTCTimeZone());
}

Result<Key> public_key_in(const jose::PemBlock& block) {
  if (!block.label.ends_with("PUBLIC KEY")) {
    return bad_upload(
        "expected a PEM public key, such as cosign.pub; a certificate belongs to the store cosignCa or to notation");
  }
  const jose::PublicKey key{.id = {}, .algorithm = {}, .material = jose::key_of(block)};
  if (key.material == nullptr || !key.is_usable()) {
    return bad_upload("the public key is malformed, or is not " + std::string(usable_key_types));
  }
  // PKCS #1 and PKIX encodings of one key get the same id.
  std::string der(static_cast<std::size_t>(std::max(i2d_PUBKEY(key.material.get(), nullptr), 0)), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  if (der.empty() || i2d_PUBKEY(key.material.get(), &out) <= 0) return bad_upload("the public key is malformed");
  return Key{.store = Store::cosign, .id = crypto::sha256_hex(der), .der = der, .algorithm = algorithm_of(key)};
}

// notation refuses a whole trust store that breaks these rules.
Result<Key> stored_certificate(Store store, const Certificate& certificate) {
  const std::string name = "the certificate \"" + certificate.subject() + "\"";
  const bool self_signed = certificate.is_issued_by(certificate);
  if (store == Store::tsa && !(certificate.is_ca() && self_signed)) {
    return bad_upload(name + " is not a root; upload the root certificate of the timestamp authority");
  }
  if (!certificate.is_ca() && !self_signed) {
    return bad_upload(name + " is neither self-signed nor an authority's; upload the certificate of its issuer");
  }
  return Key{.store = store,
             .id = crypto::sha256_hex(certificate.der()),
             .der = certificate.der(),
             .algorithm = algorithm_of(certificate.key()),
             .subject = certificate.subject(),
             .expires = format_seconds(certificate.validity().until)};
}

// Removes the first certificate from `der`.
Result<Key> take_certificate(Store store, std::string_view& der) {
  const std::optional<Certificate> certificate = Certificate::parse_first(der);
  if (!certificate) {
    return bad_upload("expected X.509 certificates in PEM or DER format, with keys of " +
                      std::string(usable_key_types));
  }
  der.remove_prefix(certificate->der().size());
  return stored_certificate(store, *certificate);
}

Result<std::vector<jose::PemBlock>> blocks_of(Store store, std::string_view content) {
  if (content.contains("PRIVATE KEY-----")) {
    return bad_upload("the text contains a private key, and nothing was stored; upload only the public part");
  }
  std::vector<jose::PemBlock> blocks = jose::pem_blocks(content);
  std::size_t begun = 0;
  for (auto at = content.find("-----BEGIN "); at != std::string_view::npos; at = content.find("-----BEGIN ", at + 1)) {
    ++begun;
  }
  if (begun != blocks.size()) return bad_upload(fmt::format("PEM block {} is malformed", blocks.size() + 1));
  if (blocks.empty())
    blocks.push_back({.label = store == Store::cosign ? "" : "CERTIFICATE", .der = std::string(content)});
  return blocks;
}

Result<Key> document_in(Store store, std::string_view content) {
  const Json json = parse_json(content);
  Key key{.store = store, .der = json.is_object() ? format_json(json) : ""};
  if (store == Store::identity) {
    HANSA_TRY(const Identity identity, parse_identity(content));
    key.subject = json_string(json, "identity") + json_string(json, "identityRegexp") + " at " + identity.issuer;
  } else {
    const Json& authorities = json_member(json, "certificateAuthorities");
    const bool has_clock = !json_member(json, "tlogs").empty() || !json_member(json, "timestampAuthorities").empty();
    if (!json_string(json, "mediaType").starts_with("application/vnd.dev.sigstore.trustedroot") ||
        !authorities.is_array() || authorities.empty() || !has_clock) {
      return bad_upload(
          "expected Sigstore's trusted_root.json, with a certificate authority and a log or a timestamp authority");
    }
    key.subject = json_string(authorities.back(), "uri").substr(0, max_subject_bytes);
  }
  key.id = crypto::sha256_hex(key.der);
  return key;
}

}  // namespace

bool Identity::matches(const std::string& provider, const std::string& name) const {
  return provider == issuer && re2::RE2::FullMatch(name, *names);
}

Result<Identity> parse_identity(std::string_view text) {
  const Json json = parse_json(text);
  const std::string name = json_string(json, "identity");
  const std::string pattern = json_string(json, "identityRegexp");
  Identity identity{json_string(json, "issuer"), nullptr};
  if (identity.issuer.empty() || name.empty() == pattern.empty() || text.size() > 4 * max_subject_bytes) {
    return bad_upload(R"(expected a short JSON object with "issuer", and either "identity" or "identityRegexp")");
  }
  identity.names =
      std::make_shared<const re2::RE2>(name.empty() ? pattern : re2::RE2::QuoteMeta(name), re2::RE2::Quiet);
  if (!identity.names->ok())
    return bad_upload("identityRegexp is not a valid regular expression: " + identity.names->error());
  return identity;
}

std::string_view to_string(Store store) {
  return store_names.at(std::to_underlying(store));
}

std::optional<Store> parse_store(std::string_view name) {
  const auto found = std::ranges::find(store_names, name);
  if (found == store_names.end()) return std::nullopt;
  return static_cast<Store>(found - store_names.begin());
}

std::string Key::pem() const {
  if (store == Store::sigstore_root || store == Store::identity) return der;
  const std::string label = store == Store::cosign ? "PUBLIC KEY" : "CERTIFICATE";
  const std::string encoded = crypto::base64_encode(der);
  std::string text = "-----BEGIN " + label + "-----\n";
  for (std::size_t at = 0; at < encoded.size(); at += pem_columns) text += encoded.substr(at, pem_columns) + '\n';
  return text + "-----END " + label + "-----\n";
}

Result<std::vector<Key>> parse_upload(Store store, std::string_view content) {
  const ErrorQueueGuard errors;
  const auto too_much = [] {
    return bad_upload(fmt::format("one upload may have {} keys or certificates and {} bytes; split it",
                                  max_keys_per_upload, max_upload_bytes));
  };
  if (content.size() > max_upload_bytes) return too_much();
  if (store == Store::sigstore_root || store == Store::identity) {
    HANSA_TRY(Key key, document_in(store, content));
    return std::vector{std::move(key)};
  }
  HANSA_TRY(const auto blocks, blocks_of(store, content));
  std::vector<Key> keys;
  std::size_t count = 0;
  for (const jose::PemBlock& block : blocks) {
    std::string_view rest = store == Store::cosign ? std::string_view() : block.der;
    do {
      if (++count > max_keys_per_upload) return too_much();
      HANSA_TRY(Key key, store == Store::cosign ? public_key_in(block) : take_certificate(store, rest));
      if (std::ranges::count(keys, key.id, &Key::id) == 0) keys.push_back(std::move(key));
    } while (!rest.empty());
  }
  return keys;
}

Result<void> check_key_name(std::string_view name) {
  const auto is_alphanumeric = [](unsigned char c) { return c < 0x80 && std::isalnum(c) != 0; };
  const auto is_allowed = [&](char c) {
    return is_alphanumeric(static_cast<unsigned char>(c)) || std::string_view("._@-").contains(c);
  };
  if (!name.empty() && name.size() <= max_key_name_bytes && is_alphanumeric(static_cast<unsigned char>(name[0])) &&
      std::ranges::all_of(name, is_allowed)) {
    return {};
  }
  return bad_upload(fmt::format(
      "the name of a key has up to {} letters, digits and the characters . _ @ -, and starts with a letter or a digit",
      max_key_name_bytes));
}

}  // namespace hansa::trust
