// The order in which people expect names with numbers: "v2" comes before "v10".
//
// Thread safety: the function is pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace hansa {

// Returns bytes whose order is the natural order of the names. Leading zeros do not count, so names may share a key.
// REQUIRES: no number in `name` has more than 255 digits.
inline std::string natural_key(std::string_view name) {
  std::string key;
  while (!name.empty()) {
    std::string_view digits = name.substr(0, name.find_first_not_of("0123456789"));
    key += digits.empty() ? name.front() : '0';
    name.remove_prefix(std::max<std::size_t>(digits.size(), 1));
    if (digits.empty()) continue;
    while (digits.starts_with('0')) digits.remove_prefix(1);
    key.append(1, static_cast<char>(digits.size())).append(digits);
  }
  return key;
}

}  // namespace hansa
