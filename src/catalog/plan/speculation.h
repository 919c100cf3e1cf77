// Plans a commit without a snapshot, using optimistic concurrency control (Kung and Robinson, 1981).
//
// SQLite readers start with an empty page cache after every commit, so a snapshot for each link would read many pages
// again. However, the records that a link depends on rarely change, and the link itself is usually new. The planner is
// therefore given cached records and sees every link as absent, and the commit compares every record that the planner
// read. The commit succeeds only if the guess was right, in which case it equals the plan from a snapshot.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "catalog/plan/plan.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

inline constexpr std::size_t max_remembered_records = 1024;  // One per repository that receives pushes, plus a few.

class Speculation {
 public:
  using Read = std::function<Result<std::unique_ptr<meta::sqlite::ReadTransaction>>()>;
  // `read` is used for records that are not cached. `decoded` must outlive this object.
  Speculation(Read read, DecodeCaches& decoded) : read_(std::move(read)), decoded_(decoded) {}

  // Returns the plan if it contains a commit and the planner read records only by key. Otherwise returns nullopt,
  // because no compare would detect that a rejection or an empty plan was based on a wrong guess.
  std::optional<Plan> plan(const std::function<Result<Plan>(Snapshot&)>& planner);
  // Clears the cache. Call this after a guess that did not lead to a commit.
  void forget();

 private:
  class Guess;
  Result<std::unique_ptr<meta::KeyValue>> recall(std::string_view key);

  const Read read_;
  DecodeCaches& decoded_;
  Mutex mutex_;
  std::map<std::string, meta::KeyValue, std::less<>> records_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
