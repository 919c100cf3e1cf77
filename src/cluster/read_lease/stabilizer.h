// Stabilizer makes revisions stable for the writes and answers that wait for them. It asks the readers for
// confirmations, with at most one call in progress per reader, however many tasks wait. If there are many readers, it
// leaves that to one of them, the coordinator, so that the writes of all nodes share those calls. Private to this
// module.
//
// Thread safety: call run() on the node's executor. The other methods may be called from any executor.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "base/io/scope.h"
#include "base/mutex.h"
#include "cluster/read_lease/settings.h"
#include "cluster/read_lease/tracker.h"

namespace hansa::read_lease {

// Evictor removes other readers in two commits. The first revokes a reader that has missed a confirmation or whose
// process is no longer a member. The second deletes its record when its last lease has run out. Any node may make
// either commit.
//
// Thread safety: use it on the node's executor. revocations() is thread-safe.
class Evictor {
 public:
  Evictor(const Ports& ports, Tracker& tracker) : ports_(ports), tracker_(tracker) {}

  io::Task<void> run();
  // Revokes `reader` unless another node has done so. A failure is only logged, because waits end without it.
  io::Task<void> revoke(Reader reader, std::string reason);
  std::uint64_t revocations() const { return revocations_; }

 private:
  io::Task<void> check_readers();

  const Ports& ports_;
  Tracker& tracker_;
  std::atomic<std::uint64_t> revocations_ = 0;
};

class Stabilizer {
 public:
  Stabilizer(const Ports& ports, Tracker& tracker, Evictor& evictor)
      : ports_(ports), tracker_(tracker), evictor_(evictor) {}

  // These wait until the changes of `scope` in a snapshot at `revision`, or all changes up to a commit, are stable. The
  // waits end even if run() has. They fail only with ErrorCode::cancelled.
  io::Task<Result<void>> await_snapshot(std::string_view scope, Revision revision);
  io::Task<Result<void>> await_commit(Revision revision);
  // Like await_commit(), for a peer that has chosen this node as the coordinator. Declines with
  // ErrorCode::conflict if the view of this node is behind.
  io::Task<Result<void>> coordinate(Revision revision);
  io::Task<void> run(io::TaskScope& scope);
  void add_statistics(Statistics& statistics) const;

 private:
  enum class Route : std::uint8_t { direct, through_coordinator };
  // A revision that tasks wait for, and the epoch of the tracker in which it has that meaning.
  struct Demand {
    Revision revision = 0;
    std::uint64_t epoch = 0;
  };
  io::Task<Result<void>> wait(Level& position, std::string_view scope, Revision revision, Route route);
  io::Task<Result<void>> wait_for_readers(Revision revision, Route route);
  void request(Revision revision, Route route);
  Demand demand(Route route);
  io::Task<void> ask(std::string boot);
  io::Task<void> ask_coordinator();
  io::Task<Result<void>> call_coordinators(Revision revision);
  io::Task<Result<void>> await_view_or_decline(Revision revision);
  io::Duration time_to_wait_for_view(Revision revision);

  const Ports& ports_;
  Tracker& tracker_;
  Evictor& evictor_;
  Level requests_;
  Mutex mutex_;
  Demand direct_ HANSA_GUARDED_BY(mutex_);
  Demand indirect_ HANSA_GUARDED_BY(mutex_);
  ViewLag lag_ HANSA_GUARDED_BY(mutex_);
  std::atomic<int> coordinating_ = 0;  // The running calls of coordinate().
  std::atomic<Revision> last_coordinated_ = 0;
  std::atomic<io::MonotonicTime> busy_until_;
  std::atomic<io::MonotonicTime> direct_until_;  // A coordinator has failed, and must not delay every write.
  std::atomic<std::uint64_t> waits_ = 0;
  std::atomic<std::uint64_t> expired_waits_ = 0;
  std::atomic<io::Duration::rep> waited_ = 0;
  // These belong to the node's executor.
  std::set<std::string> asking_;  // The readers for which ask() is running.
  bool asking_coordinator_ = false;
};

}  // namespace hansa::read_lease
