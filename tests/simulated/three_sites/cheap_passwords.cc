// Replaces libcrypt's hash in this program, because bcrypt would take nearly all the time of a seed. The result has the
// form of a bcrypt hash, and still depends on the salt and the password.
#include <crypt.h>

#include <string>

#include "base/oci/digest.h"

extern "C" char* crypt_r(const char* password, const char* setting, crypt_data* data) noexcept {
  constexpr std::size_t setting_bytes = 29;
  constexpr std::size_t hash_bytes = 60;
  std::string hash = std::string(setting).substr(0, setting_bytes);
  const std::string input = hash + password;
  hash += hansa::oci::Digest::compute(hansa::oci::Algorithm::sha256, hansa::as_bytes(input)).hex();
  data->output[hash.copy(data->output, hash_bytes)] = '\0';
  return data->output;
}

extern "C" char* crypt_rn(const char* password, const char* setting, void* data, int /*size*/) noexcept {
  return crypt_r(password, setting, static_cast<crypt_data*>(data));
}
