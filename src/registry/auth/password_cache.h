// Remembers correct passwords for a short time, so that pulling many layers costs one check. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "base/io/time.h"
#include "base/mutex.h"
#include "registry/auth/method.h"

namespace hansa::auth {

inline constexpr std::size_t max_cached_passwords = 4096;

// A key is a MAC of the user name and the password, never the password itself.
class PasswordCache {
 public:
  explicit PasswordCache(io::Duration ttl) : ttl_(ttl) {}

  std::optional<Login> find(const std::string& key, io::MonotonicTime now) const;
  void add(const std::string& key, Login login, io::MonotonicTime now);

 private:
  struct Entry {
    Login login;
    io::MonotonicTime expiry;
  };

  const io::Duration ttl_;
  mutable Mutex mutex_;
  std::map<std::string, Entry> entries_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::auth
