// The stored keys of one moment, parsed for verification. Private to this module.
//
// Thread safety: immutable.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "extensions/trust/certificate.h"
#include "extensions/trust/keys.h"
#include "net/jose/key.h"

namespace hansa::trust {

struct RingKey {
  std::string name;
  std::string pem;  // Only for Store::cosign, like the next one.
  jose::PublicKey public_key;
  std::optional<Certificate> root;  // Only for Store::tsa.
  // Counts the keys in the order in which this process saw them, so that a signature is tried with each key only once.
  std::uint64_t serial = 0;
};

class KeyRing {
 public:
  using Keys = std::map<std::string, RingKey>;  // By id.

  KeyRing() = default;
  // Takes from `previous` what it has parsed. A key that cannot be parsed is omitted.
  KeyRing(const std::vector<Key>& keys, const KeyRing& previous);

  const Keys& keys(Store store) const;
  const RingKey* find(Store store, const std::string& id) const;
  std::uint64_t last_serial() const { return last_serial_; }

 private:
  std::map<Store, Keys> stores_;
  std::uint64_t last_serial_ = 0;
};

}  // namespace hansa::trust
