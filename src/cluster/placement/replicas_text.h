// The text in which operators give the number of replicas, and in which members publish their cluster.replicas.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/records/records.h"

#include "base/strings.h"

namespace hansa::cluster {

inline constexpr std::string_view replicas_rule = "cluster.replicas";  // The name in NodeRecord::settings.
inline constexpr std::string_view replicas_syntax = "all or a number from 2 to 16";
static_assert(catalog::max_replicas == 16);

// Returns catalog::all_replicas for "all", and nullopt if `text` does not have replicas_syntax.
inline std::optional<std::uint64_t> parse_replicas(std::string_view text) {
  if (text == "all") return catalog::all_replicas;
  const std::uint64_t count = strings::parse_number<std::uint64_t>(text).value_or(0);
  return count >= 2 && count <= catalog::max_replicas ? std::optional(count) : std::nullopt;
}

inline std::string replicas_text(std::uint64_t replicas) {
  return replicas == catalog::all_replicas ? "all" : std::to_string(replicas);
}

}  // namespace hansa::cluster
