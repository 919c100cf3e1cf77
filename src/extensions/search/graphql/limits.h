// The limits on a GraphQL request. Together they bound the time and the memory that one request can take.
#pragma once

#include <cstddef>

#include "base/bytes.h"

namespace hansa::graphql {

inline constexpr std::size_t max_request_bytes = 128 * KiB;  // A JSON body, a document, or the variables.
inline constexpr std::size_t max_tokens = 4000;              // Names, values and punctuation in a document.
inline constexpr std::size_t max_name_bytes = 256;           // An alias is copied wherever its fragment is used.
inline constexpr std::size_t max_nesting = 64;               // Brackets and braces in a document or in JSON.
inline constexpr std::size_t max_depth = 20;                 // Fields within fields, through fragments.
// The cost of a document is the number of fields and fragments in all its operations, after fragments are expanded.
inline constexpr std::size_t max_cost = 2000;
inline constexpr std::size_t max_root_fields = 25;          // Each of them may query a database.
inline constexpr std::size_t max_argument_bytes = 1 * MiB;  // The memory of all arguments, with variables substituted.
inline constexpr std::size_t max_response_bytes = 32 * MiB;
inline constexpr std::size_t response_step_bytes = 64 * KiB;  // A response needs permission for each further step.
inline constexpr std::size_t max_errors = 20;                 // Further errors are not reported.

}  // namespace hansa::graphql
