#include "extensions/trust/key_ring.h"

#include <utility>

#include "extensions/trust/openssl.h"
#include "net/jose/pem.h"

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

}  // namespace hansa::trust
