// SurplusReplicas tracks the files on this disk that lie outside their blobs' placements, and schedules the attempts to
// drop them. It does no I/O. It tracks a limited number of files, and reports when it has lost sight of others.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "store/blob/store.h"

namespace hansa::cluster {

inline constexpr std::size_t max_tracked_surplus = 50'000;
// The wait after an unsuccessful attempt doubles from the first to the second of these.
inline constexpr io::Duration min_drop_retry_delay = std::chrono::seconds(1);
inline constexpr io::Duration max_drop_retry_delay = std::chrono::seconds(30);

class SurplusReplicas {
 public:
  struct Attempt {
    blob::StoredBlob blob;
    std::uint64_t version = 0;
  };
  struct Totals {
    std::uint64_t blobs = 0;
    std::uint64_t bytes = 0;  // A file counts once its size is known.
  };

  explicit SurplusReplicas(std::size_t limit = max_tracked_surplus) : limit_(limit) {}

  // Adds a file, or restarts its wait and invalidates its running attempt. A size of 0 means unknown.
  void add(const blob::StoredBlob& blob, io::MonotonicTime due);
  // Returns at most `count` files that are due.
  std::vector<Attempt> due(io::MonotonicTime now, std::size_t count) const;
  // Returns true if add() and clear() have not touched the file since due() returned `attempt`.
  bool is_current(const Attempt& attempt) const;
  // These two end an attempt, and do nothing unless it is current. remove() stops tracking the file, and postpone()
  // schedules another attempt. While the table is crowded (see wait_for_space()), postpone() instead stops tracking a
  // file whose wait has reached max_drop_retry_delay, with the effect of note_incomplete().
  void remove(const Attempt& attempt);
  void postpone(const Attempt& attempt, io::MonotonicTime now);
  void clear();

  // Records that a surplus file may exist that is not tracked. take_incomplete() returns and resets that state.
  void note_incomplete();
  bool take_incomplete();
  // Returns true if at least half of the table's limit is unused. Otherwise marks the table as crowded until the next
  // call, so that postpone() frees entries. It never blocks.
  bool wait_for_space();
  Totals totals() const;

 private:
  struct Entry {
    std::uint64_t size = 0;
    std::uint64_t version = 0;
    io::MonotonicTime due;
    io::Duration retry_delay = min_drop_retry_delay;
  };
  using Entries = std::map<oci::Digest, Entry>;

  void erase(Entries::iterator at) HANSA_REQUIRES(mutex_);

  const std::size_t limit_;
  mutable Mutex mutex_;
  Entries entries_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t versions_ HANSA_GUARDED_BY(mutex_) = 0;
  bool incomplete_ HANSA_GUARDED_BY(mutex_) = false;
  bool crowded_ HANSA_GUARDED_BY(mutex_) = false;  // Files are waiting for space.
};

}  // namespace hansa::cluster
