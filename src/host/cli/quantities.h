// Formats numbers for the output of commands.
#pragma once

#include <cstdint>
#include <string>

namespace hansa::cli {

// Returns text such as "512 B" or "1.2 GiB".
std::string format_size(std::uint64_t bytes);
// Returns the number and the noun that fits it.
std::string format_count(std::uint64_t count, const char* one, const char* several);

}  // namespace hansa::cli
