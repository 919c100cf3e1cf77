// Reads the JSON objects of tokens, key sets and discovery documents. Private to this module.
#pragma once

#include <cstddef>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>

namespace hansa::jose {

// Later steps, such as serialization and the evaluation of conditions, are recursive.
inline constexpr std::size_t max_nesting = 32;

// Returns nullopt unless `text` is a JSON object with at most max_nesting levels. Of duplicate names the last one
// counts (RFC 7519, section 4).
std::optional<nlohmann::json> parse_object(std::string_view text);

}  // namespace hansa::jose
