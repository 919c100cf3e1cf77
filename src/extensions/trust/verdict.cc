#include "extensions/trust/verdict.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

namespace hansa::trust {

std::string_view to_string(Tool tool) {
  return tool == Tool::cosign ? "cosign" : "notation";
}

std::string_view to_string(Status status) {
  static constexpr std::array<std::string_view, 7> names = {"trusted", "unknown_key", "expired", "wrong_digest",
                                                            "invalid", "disabled",    "pending"};
  return names.at(std::to_underlying(status));
}

const SignatureVerdict* Verdict::find_trusted(const std::vector<std::string>& keys) const {
  const auto found = std::ranges::find_if(signatures, [&keys](const SignatureVerdict& signature) {
    const auto names_it = [&](const std::string& key) {
      return key == signature.key_name || key == signature.key_id || std::ranges::count(signature.also, key) > 0;
    };
    return signature.status == Status::trusted && (keys.empty() || std::ranges::any_of(keys, names_it));
  });
  return found == signatures.end() ? nullptr : &*found;
}

bool Verdict::is_pending() const {
  return std::ranges::count(signatures, Status::pending, &SignatureVerdict::status) > 0;
}

std::string Verdict::explain(const std::vector<std::string>& keys) const {
  if (signatures.empty()) return truncated ? "it has no trusted signature" : "it has no signature";
  std::string text;
  if (const SignatureVerdict* other = find_trusted(); other != nullptr && !keys.empty()) {
    text = "it is signed with the key \"" + other->key_name + "\", which is not accepted here";
  } else {
    const auto pending = std::ranges::find(signatures, Status::pending, &SignatureVerdict::status);
    const SignatureVerdict& shown = pending != signatures.end() ? *pending : signatures.front();
    const std::string tool(to_string(shown.tool));
    text = signatures.size() == 1 && !truncated ? "its " + tool + " signature is not trusted: "
                                                : fmt::format("none of its {}{} signatures is trusted; of one by {}, ",
                                                              signatures.size(), truncated ? " or more" : "", tool);
    text += shown.reason;
  }
  return text;
}

}  // namespace hansa::trust
