// The text in which operators give the number of replicas, and in which members publish their cluster.replicas.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/records/records.h"

namespace hansa::cluster {

inline constexpr std::string_view replicas_rule = "cluster.replicas";  // The name in NodeRecord::settings.
inline constexpr std::string_view replicas_syntax = "all or a number from 2 to 16";
static_assert(catalog::max_replicas == 16);

// Returns catalog::all_replicas for "all", and nullopt if `text` does not have replicas_syntax.
inline std::optional<std::uint64_t> parse_replicas(std::string_view text) {
  if (text == "all") return catalog::all_replicas;
  std::uint64_t count = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), count);
  const bool whole = read.ec == std::errc() && read.ptr == text.data() + text.size();
  return whole && count >= 2 && count <= catalog::max_replicas ? std::optional(count) : std::nullopt;
}

inline std::string replicas_text(std::uint64_t replicas) {
  return replicas == catalog::all_replicas ? "all" : std::to_string(replicas);
}

}  // namespace hansa::cluster
