// Checks that any input is either accepted or rejected with a message, because a running server reloads its
// configuration on every change. Input that starts with a brace is parsed as JSON, and other input as YAML.
#include <cstdint>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "host/config/config.h"
#include "host/config/feature.h"

// The references are weak, because an extension without keys defines no feature.
namespace hansa::config {
#define HANSA_EXTENSION(name) [[gnu::weak]] extern const Feature name##_feature;
#include "app/extension_list.h"
#undef HANSA_EXTENSION
}  // namespace hansa::config

[[maybe_unused]] static const bool installed = [] {
  std::vector<const hansa::config::Feature*> features = {
#define HANSA_EXTENSION(name) &hansa::config::name##_feature,
#include "app/extension_list.h"
#undef HANSA_EXTENSION
  };
  std::erase(features, nullptr);
  HANSA_ASSERT(!features.empty(), "the features of the extensions are linked");
  hansa::config::install(std::move(features));
  return true;
}();

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto echo = [](const std::string& name) { return name; };  // A reference yields its own name.
  const auto parsed = hansa::config::parse(text.starts_with('{') ? "config.json" : "config.yaml", text,
                                           {.variable = echo, .file = echo});
  if (!parsed) HANSA_ASSERT(!parsed.error().message.empty(), "the error has no message");
  return 0;
}
