// LookupCache shares the result of a catalog lookup among requests that would read the same result. When many clients
// pull one tag, only the first request reads the catalog. Reads stay linearizable, because an entry is reused only
// - by requests whose barriers completed in the same batch (see meta::BarrierResult),
// - under a read lease, until the repository changes (see catalog::leased_round), or
// - on a single node, until the repository changes (see catalog::Changes).
//
// An entry maps a repository and a `Key`, such as a reference or the start of a page of tags, to a `State`. `Key` must
// support == and hash_of(key).
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "base/mutex.h"
#include "base/oci/name.h"
#include "catalog/query/changes.h"

namespace hansa::registry {

inline std::size_t hash_of(const oci::Reference& reference) {
  const auto* const tag = std::get_if<oci::Tag>(&reference);
  return tag != nullptr ? std::hash<std::string>{}(tag->text())
                        : std::hash<oci::Digest>{}(std::get<oci::Digest>(reference));
}

// The cache is direct-mapped with `capacity` entries. Collisions are acceptable because only popular keys matter.
template <class Key, class State, std::size_t capacity = 1024>
class LookupCache {
 public:
  using StatePtr = std::shared_ptr<const State>;
  // `changes` must outlive the cache. If it is null, results are shared only within a batch of barriers.
  explicit LookupCache(const catalog::Changes* changes) : changes_(changes) {}

  // Returns the cached state for a request that has passed `barrier`, or null on a miss.
  StatePtr find(const meta::BarrierResult& barrier, const oci::RepositoryName& repository, const Key& key) {
    if (changes_ == nullptr && barrier.round == 0) return nullptr;
    Entry& entry = entry_for(repository, key);
    const MutexLock guard(entry.mutex);
    if (entry.state == nullptr || entry.key != key || entry.repository != repository) return nullptr;
    const bool same_batch = barrier.round != 0 && entry.round == barrier.round;
    if (mutant(Mutant::lookup_outlives_barrier) && barrier.round != 0 && entry.round + 40 >= barrier.round) {
      return entry.state;
    }
    const bool unchanged = changes_ != nullptr && changes_->unchanged_since(repository.text(), entry.revision);
    return same_batch || unchanged ? entry.state : nullptr;
  }

  // Caches a state that was read from a snapshot at `revision`, taken after `barrier`. The state must be stable.
  void put(const meta::BarrierResult& barrier, meta::Revision revision, const oci::RepositoryName& repository,
           const Key& key, StatePtr state) {
    if (changes_ == nullptr && barrier.round == 0) return;
    Entry& entry = entry_for(repository, key);
    const MutexLock guard(entry.mutex);
    // A slow request must not replace a newer entry.
    if (changes_ != nullptr && entry.revision > revision) return;
    entry.round = barrier.round;
    entry.revision = revision;
    entry.repository = repository;
    entry.key = key;
    entry.state = std::move(state);
  }

 private:
  struct Entry {
    Mutex mutex;
    std::uint64_t round HANSA_GUARDED_BY(mutex) = 0;
    meta::Revision revision HANSA_GUARDED_BY(mutex) = 0;
    oci::RepositoryName repository HANSA_GUARDED_BY(mutex);
    Key key HANSA_GUARDED_BY(mutex);
    StatePtr state HANSA_GUARDED_BY(mutex);
  };

  Entry& entry_for(const oci::RepositoryName& repository, const Key& key) {
    return entries_[(std::hash<oci::RepositoryName>{}(repository) ^ hash_of(key)) % capacity];
  }

  const catalog::Changes* changes_;
  std::array<Entry, capacity> entries_;
};

}  // namespace hansa::registry
