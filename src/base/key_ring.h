// KeyRing holds the secret with which a node signs and, while that secret is being replaced, a second one that it only
// accepts. Nodes whose rings hold the same two secrets in either order understand each other.
//
// Thread safety: a plain value.
#pragma once

#include <string>
#include <utility>

namespace hansa {

struct KeyRing {
  KeyRing() = default;
  // NOLINTBEGIN(google-explicit-constructor): a single secret is the usual ring.
  KeyRing(std::string signing, std::string also = {}) : current(std::move(signing)), accepted(std::move(also)) {}
  KeyRing(const char* signing) : current(signing) {}
  // NOLINTEND(google-explicit-constructor)

  // Returns the first result of `check(secret)` that converts to true, or else its result for the current secret.
  template <class Check>
  auto verify(const Check& check) const {
    auto result = check(current);
    if (result || accepted.empty()) return result;
    auto second = check(accepted);
    if (second) return second;
    return result;
  }

  // Returns the ring of the secrets that `function(secret)` derives.
  template <class Function>
  KeyRing derive(const Function& function) const {
    return KeyRing(function(current), accepted.empty() ? std::string() : function(accepted));
  }

  bool operator==(const KeyRing&) const = default;

  std::string current;
  std::string accepted;  // Empty outside a rotation.
};

}  // namespace hansa
