// BlobCounter counts the referenced blobs in the background, because the view has no running total of them. The number
// matters while a member is down, and for the members' shares if the layout has a number of replicas.
//
// Thread safety: call run() on the scope's executor. count() is thread-safe. The catalog must outlive this object, and
// the scope must be closed before it is destroyed.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/placement/placement.h"
#include "cluster/status/blob_count.h"

namespace hansa::cluster {

class BlobCounter {
 public:
  using DownMembers = std::function<std::set<std::string>()>;
  BlobCounter(catalog::Catalog& catalog, io::Clock& clock, DownMembers down)
      : catalog_(catalog), clock_(clock), down_(std::move(down)) {}

  void run(io::TaskScope& scope) { scope.spawn("count blobs", loop()); }
  // Returns the result of the last complete count, or an empty one. A call makes the next count come sooner.
  BlobCount count();

 private:
  io::Task<void> loop();
  io::Task<Result<void>> recount();

  catalog::Catalog& catalog_;
  io::Clock& clock_;
  const DownMembers down_;
  catalog::PlacementCache placements_;
  // The state at the last count.
  catalog::Revision counted_revision_ = 0;
  std::set<std::string> counted_down_;
  std::optional<io::MonotonicTime> counted_at_;
  std::atomic<bool> requested_ = false;
  Mutex mutex_;
  BlobCount count_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> down_of_count_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
