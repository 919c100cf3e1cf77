// Configurations of any content are accepted or refused with a message: a running server reads its file again
// whenever that changes. What begins with a brace is read as JSON, all else as YAML.
#include <cstdint>

#include "base/assert.h"
#include "config/config.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto parsed = hansa::config::parse(text.starts_with('{') ? "config.json" : "config.yaml", text);
  if (!parsed) HANSA_ASSERT(!parsed.error().message.empty(), "a refusal says why");
  return 0;
}
