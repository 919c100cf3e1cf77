#include "extensions/trust/judge.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "extensions/trust/cosign.h"
#include "extensions/trust/openssl.h"
#include "extensions/trust/timestamp.h"

namespace hansa::trust {
namespace {

std::optional<RingKey> parse_for_ring(const Key& key) {
  const ErrorQueueGuard errors;
  RingKey parsed;
  if (key.store == Store::cosign) {
    parsed.pem = key.pem();
    parsed.public_key.material = jose::key_of({.label = "PUBLIC KEY", .der = key.der});
    if (parsed.public_key.material == nullptr) return std::nullopt;
  } else if (key.store == Store::tsa) {
    parsed.root = Certificate::parse_first(key.der);
    if (!parsed.root) return std::nullopt;
  }
  return parsed;
}

std::optional<Store> store_to_search(const Evidence& evidence) {
  if (std::holds_alternative<CosignClaim>(evidence.claim)) return Store::cosign;
  const auto* notation = std::get_if<NotationClaim>(&evidence.claim);
  return notation != nullptr && !notation->timestamp.empty() ? std::optional(Store::tsa) : std::nullopt;
}

bool fits(const Evidence& evidence, const RingKey& key) {
  if (const auto* cosign = std::get_if<CosignClaim>(&evidence.claim)) return is_signed_by(*cosign, key.public_key);
  return is_stamped_by(std::get<NotationClaim>(evidence.claim).timestamp, *key.root);
}

// Returns why the signature is not valid at `now`, or an empty string.
std::string_view lapse_of(const NotationClaim& claim, bool is_stamped, std::int64_t now) {
  if (claim.expiry && now >= *claim.expiry) return "it has expired";
  if (claim.authentic_time) {
    const bool covered = claim.validity.contains({*claim.authentic_time, *claim.authentic_time});
    return covered ? "" : "a certificate in its chain was not valid when it was made";
  }
  if (now < claim.validity.from) return "a certificate in its chain is not valid yet";
  if (now <= claim.validity.until || is_stamped) return "";
  return claim.timestamp.empty() ? "a certificate in its chain has expired"
                                 : "a certificate in its chain has expired, and its timestamp is not trusted";
}

SignatureVerdict untrusted(Tool tool, Status status, std::string_view reason) {
  return {.tool = tool, .status = status, .reason = std::string(reason)};
}

SignatureVerdict judge_notation(const NotationClaim& claim, const Match& match, const KeyRing& ring, std::int64_t now) {
  const auto anchor =
      std::ranges::find_if(claim.chain, [&](const std::string& id) { return ring.find(claim.store, id) != nullptr; });
  if (anchor == claim.chain.end()) {
    return untrusted(Tool::notation, Status::unknown_key,
                     "no certificate of its chain is in the trust store " + std::string(to_string(claim.store)));
  }
  const std::string_view lapse = lapse_of(claim, ring.find(Store::tsa, match.key_id) != nullptr, now);
  if (!lapse.empty()) return untrusted(Tool::notation, Status::expired, lapse);
  return {.tool = Tool::notation,
          .status = Status::trusted,
          .key_name = ring.find(claim.store, *anchor)->name,
          .key_id = *anchor,
          .author = claim.signer};
}

}  // namespace

KeyRing::KeyRing(const std::vector<Key>& keys, const KeyRing& previous) : last_serial_(previous.last_serial_) {
  for (const Key& key : keys) {
    const RingKey* const known = previous.find(key.store, key.id);
    std::optional<RingKey> parsed = known != nullptr ? std::optional(*known) : parse_for_ring(key);
    if (!parsed) continue;
    if (known == nullptr) parsed->serial = ++last_serial_;
    parsed->name = key.name;
    stores_[key.store].emplace(key.id, *std::move(parsed));
  }
}

const KeyRing::Keys& KeyRing::keys(Store store) const {
  static const Keys none;
  const auto found = stores_.find(store);
  return found == stores_.end() ? none : found->second;
}

const RingKey* KeyRing::find(Store store, const std::string& id) const {
  const Keys& stored = keys(store);
  const auto found = stored.find(id);
  return found == stored.end() ? nullptr : &found->second;
}

bool is_settled(const Evidence& evidence, const Match& match, const KeyRing& ring) {
  const std::optional<Store> store = store_to_search(evidence);
  return !store || match.tried >= ring.last_serial() || ring.find(*store, match.key_id) != nullptr;
}

Match update_match(const Evidence& evidence, const Match& match, const KeyRing& ring) {
  if (is_settled(evidence, match, ring)) return match;
  for (const auto& [id, key] : ring.keys(*store_to_search(evidence))) {
    if (key.serial > match.tried && fits(evidence, key)) return {.key_id = id, .tried = match.tried};
  }
  return {.tried = ring.last_serial()};
}

SignatureVerdict judge(const Evidence& evidence, const Match& match, const KeyRing& ring, std::int64_t now) {
  if (const auto* flaw = std::get_if<Error>(&evidence.claim)) {
    return untrusted(evidence.tool, flaw->subject == Subject::digest ? Status::wrong_digest : Status::invalid,
                     flaw->message);
  }
  if (const auto* claim = std::get_if<NotationClaim>(&evidence.claim)) return judge_notation(*claim, match, ring, now);
  const RingKey* const key = ring.find(Store::cosign, match.key_id);
  if (key == nullptr) return untrusted(Tool::cosign, Status::unknown_key, "it was not made with a stored key");
  return {.tool = Tool::cosign,
          .status = Status::trusted,
          .key_name = key->name,
          .key_id = match.key_id,
          .author = key->pem};
}

}  // namespace hansa::trust
