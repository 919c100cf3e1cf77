// Decides which entries of the table a caller may read. Asking the policy about 100,000 names takes far longer than the
// rest of a query, so the answers are remembered under AccessPolicy::read_set_key().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "extensions/search/budget.h"
#include "extensions/search/table.h"
#include "registry/auth/access.h"

namespace hansa::search {

inline constexpr std::size_t max_cached_read_sets = 32;  // Each takes one byte per repository.

// Thread safety: all methods are thread-safe.
class ReadSetCache {
 public:
  enum class Answer : std::uint8_t { unknown, denied, allowed };
  using Answers = std::vector<Answer>;  // By RepositoryEntry::id.

  Answers get(const std::string& key);
  void put(std::string key, Answers answers);  // Evicts the set that was used least recently.

 private:
  Mutex mutex_;
  std::deque<std::pair<std::string, Answers>> sets_ HANSA_GUARDED_BY(mutex_);  // The most recently used is first.
};

// The repositories that one query may use. The arguments of the constructor must outlive it.
//
// Thread safety: not thread-safe.
class ReadSet {
 public:
  ReadSet(const auth::Access& caller, ReadSetCache& cache, Budget& budget);

  // Returns false for every new entry once the budget is used up.
  bool contains(const RepositoryEntry& repository) { return everything_ || look_up(repository); }
  // Returns the answer that is already known for all the entries with these ids, or `unknown` if there is none.
  ReadSetCache::Answer common_answer(const std::vector<std::uint32_t>& ids) const;
  // Caches the new answers. Fails if the budget was used up, in which case the query must discard its result.
  Result<void> finish();

 private:
  bool look_up(const RepositoryEntry& repository);

  const auth::Access& caller_;
  ReadSetCache& cache_;
  Budget& budget_;
  const bool everything_;
  std::string key_;
  ReadSetCache::Answers answers_;
  bool changed_ = false;
  Result<void> outcome_;
};

// Returns false if `repository` is not a valid name.
bool may_read(const auth::Access& caller, const std::string& repository);

}  // namespace hansa::search
