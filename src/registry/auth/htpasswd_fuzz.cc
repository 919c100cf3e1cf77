// Checks that arbitrary password files and Authorization fields are parsed without a crash.
#include <cstdint>

#include "registry/auth/basic.h"
#include "registry/auth/htpasswd.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  static_cast<void>(hansa::auth::Htpasswd::parse(text).size());
  static_cast<void>(hansa::auth::parse_basic(text).has_value());
  return 0;
}
