// Checks that no cookie is accepted without the key, that every state survives its cookie, and that a return URL is
// a path or has the permitted origin.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "extensions/openid/login_state.h"
#include "extensions/openid/return_url.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace openid = hansa::openid;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const hansa::auth::SigningKey key{.id = "k1", .secret = "a secret that the corpus does not use"};
  HANSA_ASSERT(text.starts_with(openid::sealing_key_id(text)), "the key id is the start of the cookie");
  HANSA_ASSERT(!openid::unseal(text, key, {}), "a cookie needs a signature");

  const std::string url = openid::safe_return_url(text, {"https://ui.example"});
  std::string lower = url;
  std::ranges::transform(url, lower.begin(),
                         [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | ' ') : c; });
  const bool is_path = url.starts_with('/') && url.find_first_of("/\\\t\r\n", 1) != 1;
  HANSA_ASSERT(url.empty() || is_path || lower.starts_with("https://ui.example"), "the browser stays on a known host");

  const openid::LoginState login{
      .provider = "oidc", .seed = "00", .return_to = url, .expires = std::chrono::sys_seconds(openid::login_lifetime)};
  std::string sealed = openid::seal(login, key);
  HANSA_ASSERT(openid::unseal(sealed, key, {}) == login, "a sealed state can be read again");
  sealed[size % sealed.size()] ^= 1;
  HANSA_ASSERT(!openid::unseal(sealed, key, {}), "a changed cookie is refused");
  return 0;
}
