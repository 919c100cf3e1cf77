// Checks that any input is either accepted or rejected with a message, because a running server reloads its
// configuration on every change. Input that starts with a brace is parsed as JSON, and other input as YAML.
#include <cstdint>

#include "base/assert.h"
#include "host/config/config.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto echo = [](const std::string& name) { return name; };  // A reference yields its own name.
  const auto parsed = hansa::config::parse(text.starts_with('{') ? "config.json" : "config.yaml", text,
                                           {.variable = echo, .file = echo});
  if (!parsed) HANSA_ASSERT(!parsed.error().message.empty(), "the error has no message");
  return 0;
}
