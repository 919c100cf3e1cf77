#include "registry/auth/password_cache.h"

#include <utility>

namespace hansa::auth {

std::optional<Login> PasswordCache::find(const std::string& key, io::MonotonicTime now) const {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(key);
  if (found == entries_.end() || found->second.expiry <= now) return std::nullopt;
  return found->second.login;
}

void PasswordCache::add(const std::string& key, Login login, io::MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (entries_.size() >= max_cached_passwords) {
    std::erase_if(entries_, [now](const auto& entry) { return entry.second.expiry <= now; });
  }
  // If the cache is still full, evict an arbitrary entry. That user pays for one more check.
  if (entries_.size() >= max_cached_passwords) entries_.erase(entries_.begin());
  entries_.insert_or_assign(key, Entry{.login = std::move(login), .expiry = now + ttl_});
}

}  // namespace hansa::auth
