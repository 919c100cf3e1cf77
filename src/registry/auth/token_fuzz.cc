// Checks that arbitrary tokens, scopes and cookies are parsed without a crash, that no token is accepted without the
// key, and that what is written can be read back.
#include <cstdint>
#include <cstdlib>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "registry/auth/cookie.h"
#include "registry/auth/token.h"
#include "registry/auth/token_scope.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auth::SigningKey key{.id = "k", .secret = "secret"};
  const io::WallTime now(std::chrono::hours(500'000));
  if (auth::verify_token(text, key, now)) std::abort();

  // The claims are parsed only behind a correct signature.
  const std::string signed_part = "hansa1.k." + crypto::base64url_encode(text);
  const std::string mac = crypto::hmac_sha256(crypto::hmac_sha256(key.secret.current, "hansa token"), signed_part);
  static_cast<void>(auth::verify_token(signed_part + "." + crypto::base64url_encode(mac), key, now).has_value());

  const std::string token = auth::sign_token({.identity = {.user = text, .groups = {text}}, .issued = now}, key);
  const auto claims = auth::verify_token(token, key, now);
  if (token.size() <= auth::max_token && (!claims || claims->identity.groups != std::vector{text})) std::abort();

  auth::TokenScope scope;
  scope.add(text);
  auth::TokenScope again;
  again.add(scope.text());
  if (again.text() != scope.text()) std::abort();

  if (auth::find_cookie(text, "session").value_or("").contains(';')) std::abort();
  if (auth::find_cookie(auth::format_set_cookie({.name = "user", .value = text}), "session")) std::abort();
  return 0;
}
