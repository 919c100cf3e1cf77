// Checks that what the decoders of the cache protocol accept can be encoded and decoded again, and that no input is a
// valid grant.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crypto/base64.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::cache;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string field = hansa::crypto::base64url_encode(text);
  if (const auto url = parse_join_url(text)) {
    HANSA_ASSERT(parse_join_url(to_string(*url)).value_or(JoinUrl{}) == *url, "a join URL can be printed");
  }
  if (const auto client = decode_client(field)) {
    HANSA_ASSERT(decode_client(encode(*client)).has_value(), "a client can be encoded");
    HANSA_ASSERT(!client->host.contains('"') && !client->address.contains(','), "the text needs no escaping");
  }
  if (const auto report = decode_report(field)) {
    HANSA_ASSERT(decode_report(encode(*report)).has_value(), "a report can be encoded");
  }
  if (const auto view = decode_site_view(text)) {
    HANSA_ASSERT(decode_site_view(encode(*view)).has_value(), "a view can be encoded");
  }
  if (const auto grant = decode_grant(field)) {
    HANSA_ASSERT(!verify_grant(sign_grant(*grant, "one"), "another", grant->site, {}), "a grant needs the secret");
  }
  HANSA_ASSERT(!verify_grant(text, "secret", "site", {}), "a grant cannot be guessed");
  return 0;
}
