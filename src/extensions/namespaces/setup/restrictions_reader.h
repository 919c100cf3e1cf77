// Compiles the restrictions of a namespace with the readers of the configuration file, so that both have the same keys,
// defaults and errors.
#pragma once

#include <cstddef>
#include <string_view>

#include "extensions/namespaces/restrictions.h"
#include "extensions/policy/setup/config.h"

namespace hansa::config {

// These limits bound what owners can make every node compile. A change beyond one of them is refused.
inline constexpr std::size_t max_namespace_rules = 16;     // Also of retention policies.
inline constexpr std::size_t max_namespace_patterns = 64;  // Of repositories and tags together.
inline constexpr std::size_t max_namespace_pattern_bytes = 128;
inline constexpr std::size_t max_restrictions_bytes = 16 * 1024;  // As JSON.

// See namespaces::CompileRestrictions.
Result<namespaces::Restrictions> read_restrictions(PolicyEvidence evidence, std::string_view name,
                                                   const Json& document);

}  // namespace hansa::config
