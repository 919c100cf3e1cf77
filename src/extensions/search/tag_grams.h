// Turns tags and search texts into the terms of an n-gram index, which finds the tags that contain a text. The terms
// are for SQLite's FTS5 with the tokenizer `ascii`, which ignores case (https://sqlite.org/fts5.html). Its tokenizer
// `trigram` would need no code here, but hexadecimal tags have only 4,096 trigrams, each of which then lists one tag in
// a hundred.
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace hansa::search {

inline constexpr std::size_t gram_size = 4;
inline constexpr std::size_t min_indexed_part = 3;  // A shorter text is in so many tags that a scan is faster.

// Returns the gram_size characters at each position of the tag. For example, "v1.20" has "v1.2 1.20 .20 20 0 ".
std::string grams_of(std::string_view tag);

// Returns an FTS5 query that matches every tag that contains `part`, and few others.
// REQUIRES: `part` has at least min_indexed_part characters.
std::string gram_query(std::string_view part);

}  // namespace hansa::search
