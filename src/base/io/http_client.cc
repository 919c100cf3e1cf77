#include "base/io/http_client.h"

#include "base/strings.h"

namespace hansa::io {

std::optional<std::string_view> find_header(const HttpHeaders& headers, std::string_view name) {
  for (const auto& [key, value] : headers) {
    if (strings::equal_ignoring_case(key, name)) return value;
  }
  return std::nullopt;
}

}  // namespace hansa::io
