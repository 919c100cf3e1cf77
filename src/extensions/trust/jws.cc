#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/envelope.h"
#include "net/cloud/timestamp.h"

namespace hansa::trust {
namespace {

Error malformed_jws() {
  return invalid_signature("its JWS envelope is malformed");
}

Result<std::optional<std::int64_t>> jws_time(const Json& fields, const char* name) {
  if (!fields.contains(name)) return std::optional<std::int64_t>();
  const auto time = cloud::parse_rfc3339(json_text(fields, name));
  if (!time) return malformed_jws();
  return std::optional(cloud::unix_seconds(*time));
}

Result<std::vector<std::string>> jws_texts(const Json& fields, const char* name) {
  const Json& list = json_member(fields, name);
  if (!list.is_array()) return malformed_jws();
  std::vector<std::string> texts;
  for (const Json& item : list) {
    if (!item.is_string()) return malformed_jws();
    texts.push_back(item.get<std::string>());
  }
  return texts;
}

Result<std::string> jws_bytes(std::optional<std::string> decoded) {
  if (!decoded) return malformed_jws();
  return *std::move(decoded);
}

}  // namespace

Result<Envelope> parse_jws(std::string_view json) {
  const Json outer = parse_json(json);
  const std::string encoded_header = json_text(outer, "protected");
  const std::string encoded_payload = json_text(outer, "payload");
  Envelope envelope;
  envelope.signed_bytes = encoded_header + '.' + encoded_payload;
  HANSA_TRY(envelope.payload, jws_bytes(crypto::base64url_decode(encoded_payload)));
  HANSA_TRY(envelope.signature, jws_bytes(crypto::base64url_decode(json_text(outer, "signature"))));

  HANSA_TRY(const std::string header_text, jws_bytes(crypto::base64url_decode(encoded_header)));
  const Json fields = parse_json(header_text);
  envelope.algorithm = jose::parse_algorithm(json_text(fields, "alg"));
  envelope.content_type = json_text(fields, "cty");
  envelope.scheme = json_text(fields, header::scheme);
  HANSA_TRY(envelope.critical, jws_texts(fields, "crit"));
  HANSA_TRY(envelope.signing_time, jws_time(fields, header::signing_time));
  HANSA_TRY(envelope.authentic_time, jws_time(fields, header::authentic_time));
  HANSA_TRY(envelope.expiry, jws_time(fields, header::expiry));

  const Json& unprotected = json_member(outer, "header");
  HANSA_TRY(envelope.chain, jws_texts(unprotected, "x5c"));
  for (std::string& certificate : envelope.chain) {
    HANSA_TRY(certificate, jws_bytes(crypto::base64_decode(certificate)));
  }
  HANSA_TRY(envelope.timestamp, jws_bytes(crypto::base64_decode(json_text(unprotected, header::timestamp))));
  return envelope;
}

}  // namespace hansa::trust
