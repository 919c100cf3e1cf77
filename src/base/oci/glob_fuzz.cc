// Checks that any glob compiles and matches quickly. The first input line is the pattern, and the rest is the name.
#include <cstdint>

#include "base/assert.h"
#include "base/oci/glob.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto line = text.find('\n');
  if (line == std::string_view::npos) return 0;
  const auto glob = hansa::oci::Glob::compile(text.substr(0, line));
  if (!glob) return 0;
  const std::string_view name = text.substr(line + 1);
  const bool matches = glob->matches(name);
  const bool plain = glob->text().find_first_of("*?[]{}\\") == std::string::npos;
  if (plain) HANSA_ASSERT(matches == (name == glob->text()), "a pattern without wildcards must match only itself");
  return 0;
}
