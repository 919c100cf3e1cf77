#include "base/bytes.h"

#include <absl/strings/escaping.h>
#include <simdjson.h>

namespace hansa {

std::string hex_encode(ConstBytes bytes) {
  return absl::BytesToHexString({as_text(bytes).data(), bytes.size()});
}

bool is_utf8(std::string_view text) {
  return text.empty() || simdjson::validate_utf8(text.data(), text.size());
}

}  // namespace hansa
