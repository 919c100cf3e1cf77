// Checks that any input is either accepted or rejected with a message, because a running server reloads its
// configuration on every change. Input that starts with a brace is parsed as JSON, and other input as YAML.
#include <cstdint>

#include "base/assert.h"
#include "extensions/accounts/setup/config.h"
#include "extensions/bearer/setup/config.h"
#include "extensions/cache/setup/config.h"
#include "extensions/events/setup/config.h"
#include "extensions/ldap/setup/config.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/openid/setup/config.h"
#include "extensions/policy/setup/config.h"
#include "extensions/scan/setup/config.h"
#include "extensions/search/setup/config.h"
#include "extensions/trust/setup/config.h"
#include "extensions/ui/setup/config.h"

[[maybe_unused]] static const bool installed = [] {
  using namespace hansa::config;
  install({&ldap_feature, &accounts_feature, &openid_feature, &bearer_feature, &events_feature, &scan_feature,
           &trust_feature, &policy_feature, &mirror_feature, &cache_feature, &search_feature, &ui_feature});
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
