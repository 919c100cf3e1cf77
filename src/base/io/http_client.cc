#include "base/io/http_client.h"

#include <algorithm>
#include <cctype>

namespace hansa::io {

std::optional<std::string_view> find_header(const HttpHeaders& headers, std::string_view name) {
  const auto same_letter = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
  for (const auto& [key, value] : headers) {
    if (std::ranges::equal(key, name, same_letter)) return value;
  }
  return std::nullopt;
}

}  // namespace hansa::io
