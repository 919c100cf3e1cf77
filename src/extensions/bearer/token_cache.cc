#include "extensions/bearer/token_cache.h"

#include <utility>

namespace hansa::bearer {
namespace {

// An entry holds the claims or the grants, which are about as large as the token, and the results of claimMapping.
std::size_t estimated_bytes(std::size_t token_bytes, const auth::Identity& identity) {
  constexpr std::size_t overhead = 1 * KiB;
  std::size_t bytes = overhead + 2 * token_bytes + identity.user.size();
  for (const std::string& group : identity.groups) bytes += sizeof(std::string) + group.size();
  return bytes;
}

}  // namespace

std::shared_ptr<const CachedToken> TokenCache::find(const std::string& hash) const {
  const MutexLock lock(mutex_);
  if (const auto found = newer_.find(hash); found != newer_.end()) return found->second;
  const auto found = older_.find(hash);
  return found == older_.end() ? nullptr : found->second;
}

void TokenCache::add(std::string hash, std::size_t token_bytes, std::shared_ptr<const CachedToken> entry) {
  const std::size_t bytes = estimated_bytes(token_bytes, entry->verified.login.identity);
  Generation dropped;  // Freed after the lock has been released.
  const MutexLock lock(mutex_);
  if (newer_bytes_ + bytes > max_bytes_ / 2) {
    dropped = std::exchange(older_, std::exchange(newer_, {}));
    newer_bytes_ = 0;
  }
  newer_bytes_ += bytes;
  newer_.insert_or_assign(std::move(hash), std::move(entry));
}

}  // namespace hansa::bearer
