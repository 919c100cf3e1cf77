// Checks that accepted names, tags and digests round-trip to the same text.
#include <cstdint>

#include "base/assert.h"
#include "base/oci/name.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::oci;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto name = RepositoryName::parse(text)) {
    HANSA_ASSERT(name->text() == text && text.size() <= max_repository_name, "a name must round-trip");
    HANSA_ASSERT(text.find("..") == std::string_view::npos, "a name must not allow path traversal");
  }
  if (const auto reference = parse_reference(text))
    HANSA_ASSERT(to_string(*reference) == text, "a reference must round-trip");
  if (const auto digest = Digest::parse(text)) HANSA_ASSERT(digest->text() == text, "a digest must round-trip");
  return 0;
}
