// Helpers for calls of OpenSSL. Private to this module.
#pragma once

#include <openssl/asn1.h>
#include <openssl/err.h>

#include <cstdint>
#include <ctime>
#include <memory>
#include <optional>
#include <string_view>

namespace hansa::trust {

template <class T, void (*release)(T*)>
struct Release {
  void operator()(T* object) const { release(object); }
};
template <class T, void (*release)(T*)>
using Owned = std::unique_ptr<T, Release<T, release>>;

// Empties this thread's queue of errors at the end of a scope. An entry would make its next TLS operation look failed.
struct ErrorQueueGuard {
  ErrorQueueGuard() = default;
  ErrorQueueGuard(const ErrorQueueGuard&) = delete;
  ErrorQueueGuard& operator=(const ErrorQueueGuard&) = delete;
  ~ErrorQueueGuard() { ERR_clear_error(); }
};

inline const unsigned char* octets(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

// Returns seconds since 1970. Certificates name years that io::WallTime cannot hold.
inline std::optional<std::int64_t> seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) return std::nullopt;
  return ::timegm(&parts);
}

}  // namespace hansa::trust
