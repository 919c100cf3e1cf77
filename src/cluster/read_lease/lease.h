// Lease is this process's permission to answer from its view: until a point in time, and from a revision on, which is
// called the floor. It performs no I/O and reads no clock. Private to this module.
//
// Thread safety: all methods are thread-safe. remaining() and floor() take no lock, and must be called in that order.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/mutex.h"
#include "cluster/read_lease/rules.h"

namespace hansa::read_lease {

class Lease {
 public:
  // The state at the start of a barrier.
  struct Renewal {
    io::BootTime began;
    std::uint64_t floor_changes = 0;
  };

  // Returns the time until the lease ends. It is zero or negative if there is no lease.
  io::Duration remaining(io::BootTime now) const { return io::Duration(until_.load()) - now.since_boot; }
  Revision floor() const { return floor_; }

  // Promises not to answer from a view older than `revision`, which must be committed.
  void raise_floor(Revision revision);
  // Call it before the barrier, and pass the result to grant(). The lease counts from `now`, not from the grant.
  Renewal begin_renewal(io::BootTime now) const;
  // Extends the lease after the barrier has succeeded and a view up to `revision` has shown that the registration
  // created at `registration` is active. Has no effect if that registration was ended.
  void grant(const Renewal& renewal, io::Duration span, Revision revision, Revision registration);
  // Ends the lease, and refuses further ones for this registration.
  void end(Revision registration);
  bool has_ended(Revision registration) const;

 private:
  std::atomic<io::Duration::rep> until_ = 0;  // Boot time in nanoseconds.
  std::atomic<Revision> floor_ = 0;
  mutable Mutex mutex_;
  std::uint64_t floor_changes_ HANSA_GUARDED_BY(mutex_) = 0;
  Revision ended_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t changes_at_end_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::read_lease
