#include <cbor.h>

#include <array>

#include "extensions/trust/cbor_item.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/envelope.h"

namespace hansa::trust {
namespace {

// Tag 18. libcbor 0.8 refuses the tags 6 to 20 in their usual form, so it must not see this byte.
constexpr char sign1_tag = '\xd2';
constexpr std::int64_t epoch_time_tag = 1;
// The labels of RFC 9052, section 3.1, and of RFC 9360.
constexpr std::int64_t algorithm_label = 1;
constexpr std::int64_t critical_label = 2;
constexpr std::int64_t content_type_label = 3;
constexpr std::int64_t chain_label = 33;

Error malformed_cose() {
  return invalid_signature("its COSE envelope is malformed");
}

Result<std::string> cose_string(const CborItem* item, CborItem::Kind kind) {
  if (item == nullptr || item->kind != kind) return malformed_cose();
  return std::string(item->string);
}

Result<std::vector<std::string>> cose_strings(const CborItem* list, CborItem::Kind kind) {
  if (list == nullptr || list->kind != CborItem::Kind::array) return malformed_cose();
  std::vector<std::string> strings;
  for (const CborItem& item : list->items) {
    HANSA_TRY(strings.emplace_back(), cose_string(&item, kind));
  }
  return strings;
}

Result<std::optional<std::int64_t>> cose_time(const CborItem* item) {
  if (item == nullptr) return std::optional<std::int64_t>();
  if (item->kind != CborItem::Kind::tag || item->number != epoch_time_tag ||
      item->items.front().kind != CborItem::Kind::integer) {
    return malformed_cose();
  }
  return std::optional(item->items.front().number);
}

// RFC 9053, section 2.1, and RFC 8230, section 2.
std::optional<jose::Algorithm> cose_algorithm(const CborItem* item) {
  if (item == nullptr || item->kind != CborItem::Kind::integer) return std::nullopt;
  switch (item->number) {
    case -7: return jose::Algorithm::es256;
    case -35: return jose::Algorithm::es384;
    case -36: return jose::Algorithm::es512;
    case -37: return jose::Algorithm::ps256;
    case -38: return jose::Algorithm::ps384;
    case -39: return jose::Algorithm::ps512;
    default: return std::nullopt;
  }
}

std::string cbor_byte_string(std::string_view bytes) {
  std::array<unsigned char, 9> head{};
  const std::size_t size = cbor_encode_bytestring_start(bytes.size(), head.data(), head.size());
  return std::string(reinterpret_cast<const char*>(head.data()), size).append(bytes);
}

// Returns the Sig_structure of RFC 9052, section 4.4: an array of four, without external data.
std::string to_be_signed(std::string_view protected_header, std::string_view payload) {
  return "\x84\x6aSignature1" + cbor_byte_string(protected_header) + cbor_byte_string("") + cbor_byte_string(payload);
}

}  // namespace

Result<Envelope> parse_cose(std::string_view cbor) {
  const auto message = cbor.starts_with(sign1_tag) ? decode_cbor(cbor.substr(1)) : std::nullopt;
  if (!message || message->kind != CborItem::Kind::array || message->items.size() != 4) return malformed_cose();
  Envelope envelope;
  HANSA_TRY(const std::string header_bytes, cose_string(&message->items.front(), CborItem::Kind::bytes));
  HANSA_TRY(envelope.payload, cose_string(&message->items[2], CborItem::Kind::bytes));
  HANSA_TRY(envelope.signature, cose_string(&message->items[3], CborItem::Kind::bytes));
  envelope.signed_bytes = to_be_signed(header_bytes, envelope.payload);

  const auto fields = decode_cbor(header_bytes);
  if (!fields) return malformed_cose();
  envelope.algorithm = cose_algorithm(fields->find(algorithm_label));
  HANSA_TRY(envelope.content_type, cose_string(fields->find(content_type_label), CborItem::Kind::text));
  HANSA_TRY(envelope.scheme, cose_string(fields->find(header::scheme), CborItem::Kind::text));
  HANSA_TRY(envelope.critical, cose_strings(fields->find(critical_label), CborItem::Kind::text));
  HANSA_TRY(envelope.signing_time, cose_time(fields->find(header::signing_time)));
  HANSA_TRY(envelope.authentic_time, cose_time(fields->find(header::authentic_time)));
  HANSA_TRY(envelope.expiry, cose_time(fields->find(header::expiry)));

  const CborItem& unprotected = message->items[1];
  HANSA_TRY(envelope.chain, cose_strings(unprotected.find(chain_label), CborItem::Kind::bytes));
  if (const CborItem* timestamp = unprotected.find(header::timestamp)) {
    HANSA_TRY(envelope.timestamp, cose_string(timestamp, CborItem::Kind::bytes));
  }
  return envelope;
}

}  // namespace hansa::trust
