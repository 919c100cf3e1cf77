// Checks that any manifest and any configuration can be indexed, that the result is valid UTF-8, which the JSON of a
// response requires, and that it is the same after it was stored.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/oci/manifest.h"
#include "extensions/search/content.h"
#include "extensions/search/encoding.h"

namespace {

template <class Part>
void check_stored(const Part& part) {
  const std::string bytes = hansa::search::encode(part);
  Part copy;
  HANSA_ASSERT(hansa::search::decode(bytes, copy).has_value(), "an encoded part must be decodable");
  HANSA_ASSERT(hansa::search::encode(copy) == bytes, "decoding must lose nothing");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::search;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const bool is_index : {false, true}) {
    ManifestFields fields;
    fields.is_index = is_index;
    read_manifest_body(input, fields);
    Content content = describe_manifest(std::move(fields));
    add_config(input, content);
    for (const auto* map : {&content.extras.annotations, &content.extras.labels}) {
      for (const auto& [key, value] : *map) {
        HANSA_ASSERT(hansa::is_utf8(key) && hansa::is_utf8(value), "texts must be cut between characters");
      }
    }
    HANSA_ASSERT(hansa::is_utf8(content.outline.platform.arch), "platforms must be cut between characters");
    HANSA_ASSERT(content.summary.layers.size() <= hansa::oci::max_references, "no more layers than the limit");
    check_stored(content.outline);
    check_stored(content.summary);
    check_stored(content.extras);
  }
  Outline outline;
  static_cast<void>(decode(input, outline));
  static_cast<void>(parse_time(input));
  return 0;
}
