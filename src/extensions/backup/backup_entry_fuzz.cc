// Checks that any text is parsed or refused, and that each parsed entry survives encoding.
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "extensions/backup/entry.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view text(reinterpret_cast<const char*>(data), size);
  while (true) {
    const auto entry = hansa::backup::take_entry(text);
    if (!entry || !*entry) return 0;
    const std::string encoded = hansa::backup::encode_entry(**entry);
    std::string_view rest = encoded;
    const auto again = hansa::backup::take_entry(rest);
    HANSA_ASSERT(again && *again == *entry && rest.empty(), "an encoded entry must parse to itself");
  }
}
