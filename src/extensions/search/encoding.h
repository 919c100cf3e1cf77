// The compact binary form in which the index file stores contents and summaries. It has no field names, so a change to
// one of those structs needs a new `index_format` (index.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "extensions/search/content.h"
#include "extensions/search/table.h"

namespace hansa::search {

std::string encode(const Outline& outline);
std::string encode(const Summary& summary);
std::string encode(const Extras& extras);
std::string encode(const RepositoryEntry& entry);  // Omits the name, the id and the stars.
std::string encode(const Trait& trait);
std::string encode(const std::vector<LeafEntry>& leaves);
std::string encode(const std::vector<std::uint64_t>& numbers);

// These fail with ErrorCode::corrupt if the bytes are malformed. The second argument must be empty.
Result<void> decode(std::string_view bytes, Outline& outline);
Result<void> decode(std::string_view bytes, Summary& summary);
Result<void> decode(std::string_view bytes, Extras& extras);
Result<void> decode(std::string_view bytes, RepositoryEntry& entry);
Result<void> decode(std::string_view bytes, Trait& trait);
Result<void> decode(std::string_view bytes, std::vector<LeafEntry>& leaves);
Result<void> decode(std::string_view bytes, std::vector<std::uint64_t>& numbers);

}  // namespace hansa::search
