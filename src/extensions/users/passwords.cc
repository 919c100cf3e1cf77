#include "extensions/users/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <array>
#include <memory>
#include <span>

#include "base/io/wait.h"
#include "extensions/users/password_file.h"
#include "registry/auth/htpasswd.h"

namespace hansa::users {
namespace {

constexpr unsigned long bcrypt_cost = 10;  // That of the hash which auth::Htpasswd computes for an empty file.
constexpr int bcrypt_salt_bytes = 16;

Result<std::string> bcrypt(const std::string& password, io::Random& random) {
  std::array<char, bcrypt_salt_bytes> salt{};
  random.fill(std::as_writable_bytes(std::span(salt)));
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const auto data = std::make_unique<crypt_data>();
  std::string hash;
  if (crypt_gensalt_rn("$2b$", bcrypt_cost, salt.data(), bcrypt_salt_bytes, setting.data(),
                       CRYPT_GENSALT_OUTPUT_SIZE) != nullptr &&
      crypt_rn(password.c_str(), setting.data(), data.get(), sizeof(crypt_data)) != nullptr) {
    hash = static_cast<const char*>(data->output);
  }
  OPENSSL_cleanse(data.get(), sizeof(crypt_data));
  if (hash.empty()) return make_error(ErrorCode::internal, "the system's libcrypt cannot compute a bcrypt hash");
  return hash;
}

}  // namespace

io::Task<Result<std::string>> hash_password(const std::string& password, io::Random& random) {
  auto compute = [&] { return bcrypt(password, random); };
  co_return co_await io::blocking(io::Pool::auth, std::move(compute));
}

io::Task<bool> matches_password(const std::string& hash, const std::string& password) {
  auto compare = [&] { return auth::Htpasswd::parse("user:" + hash).verify("user", password, 0); };
  co_return co_await io::blocking(io::Pool::auth, std::move(compare));
}

io::Task<void> pad_refusal(const std::string& compared) {
  if (bcrypt_cost_of(compared) >= bcrypt_cost) co_return;
  auto compare = [] { return auth::Htpasswd().verify("user", "password", 0); };
  static_cast<void>(co_await io::blocking(io::Pool::auth, std::move(compare)));
}

}  // namespace hansa::users
