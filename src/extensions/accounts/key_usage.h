// KeyUsage collects the times at which API keys are used and stores them in batches, so that a use is no commit.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "extensions/accounts/records.h"

namespace hansa::accounts {

// A use is ignored if the stored one is more recent than this.
inline constexpr io::Duration last_use_precision = std::chrono::hours(1);

class KeyUsage {
 public:
  explicit KeyUsage(catalog::Catalog& catalog) : catalog_(catalog) {}

  void note(const ApiKeyRecord& key, std::int64_t now_ms);
  // Returns the stored time, or a later one that this node has not stored yet.
  std::int64_t last_use(const ApiKeyRecord& key) const;
  // Stores the collected times. After a failure, the remaining ones are kept for the next call.
  io::Task<Result<void>> flush();

 private:
  using Times = std::map<std::string, std::int64_t>;  // By key id.
  Times next_batch() const;

  catalog::Catalog& catalog_;
  mutable Mutex mutex_;
  Times pending_ HANSA_GUARDED_BY(mutex_);  // Bounded by the number of keys.
};

}  // namespace hansa::accounts
