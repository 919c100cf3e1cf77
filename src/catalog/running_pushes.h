// Keeps the parts of a push from garbage collection while that push goes on (P7, ADR 103).
//
// The protocol does not say which requests form one push. A push therefore counts as *running* in a repository until no
// byte or blob has arrived there for a grace period. The record pushing/<name> has the revision of the last arrival.
// catalog/query/push_parts.h says which records such a push may need.
#pragma once

#include <cstddef>
#include <map>

#include "base/mutex.h"
#include "catalog/catalog.h"

namespace hansa::catalog {

inline constexpr std::size_t max_arrivals_per_commit = 50;

// Collects the arrivals at this node, so that no request waits for their commit.
//
// Thread safety: note_arrival() may be called from any thread, and commit() from one task.
class RunningPushes {
 public:
  explicit RunningPushes(Catalog& catalog) : catalog_(catalog) {}

  // Notes that bytes or a blob have arrived. It reads the view about once per repository and GC tick.
  void note_arrival(const oci::RepositoryName& name);
  // Writes the noted arrivals to their records. After an error, the next call writes the remaining ones.
  io::Task<Result<void>> commit();

 private:
  struct Arrival {
    TickNumber tick = 0;
    Revision revision = 0;
  };
  using Arrivals = std::map<oci::RepositoryName, Arrival>;

  static Result<Plan> plan_arrivals(const Planning& planning, const Arrivals& arrivals);

  Catalog& catalog_;
  Mutex mutex_;
  Arrivals noted_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
