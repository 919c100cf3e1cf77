#include "catalog/recent_pulls.h"

namespace hansa::catalog {

void RecentPulls::note(const oci::RepositoryName& repository, const oci::Digest& digest) {
  Shard& shard = shard_of(digest);
  const MutexLock lock(shard.mutex);
  const auto found = shard.last_pulls.find(std::tie(digest, repository));
  if (found != shard.last_pulls.end()) {
    found->second = ++shard.pulls;
  } else {
    shard.last_pulls.emplace(std::tuple(digest, repository), ++shard.pulls);
  }
}

bool RecentPulls::contains(const oci::RepositoryName& repository, const oci::Digest& digest) {
  Shard& shard = shard_of(digest);
  const MutexLock lock(shard.mutex);
  return shard.last_pulls.contains(std::tie(digest, repository));
}

bool RecentPulls::empty() {
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    if (!shard.last_pulls.empty()) return false;
  }
  return true;
}

std::vector<RecentPulls::Entry> RecentPulls::list() {
  std::vector<Entry> entries;
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [key, last_pull] : shard.last_pulls) {
      const auto& [digest, repository] = key;
      entries.push_back({repository, digest, last_pull});
    }
  }
  return entries;
}

void RecentPulls::forget(const Entry& entry) {
  Shard& shard = shard_of(entry.digest);
  const MutexLock lock(shard.mutex);
  const auto found = shard.last_pulls.find(std::tie(entry.digest, entry.repository));
  if (found != shard.last_pulls.end() && found->second == entry.last_pull) shard.last_pulls.erase(found);
}

}  // namespace hansa::catalog
