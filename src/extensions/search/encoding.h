// The compact binary form in which the index file stores the parts of a Content. It has no field names, so a change to
// one of those structs needs a new `index_format` (index.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "extensions/search/content.h"

namespace hansa::search {

std::string encode(const Outline& outline);
std::string encode(const Summary& summary);
std::string encode(const Extras& extras);
std::string encode(const std::vector<std::uint64_t>& numbers);

// These fail with ErrorCode::corrupt if the bytes are malformed. The second argument must be empty.
Result<void> decode(std::string_view bytes, Outline& outline);
Result<void> decode(std::string_view bytes, Summary& summary);
Result<void> decode(std::string_view bytes, Extras& extras);
Result<void> decode(std::string_view bytes, std::vector<std::uint64_t>& numbers);

}  // namespace hansa::search
