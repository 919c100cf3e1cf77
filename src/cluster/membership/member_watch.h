// MemberWatch decides from heartbeats which members respond, and logs when one stops or starts again. Unlike a liveness
// lease, this works without an etcd quorum and is not inherited from a restored backup. The result is only for
// operators.
//
// Thread safety: call run() on the scope's executor. responds() is thread-safe. The constructor's arguments must
// outlive this object, and the scope must be closed before it is destroyed.
#pragma once

#include <map>

#include "base/io/every.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "base/mutex.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

inline constexpr io::Duration member_check_interval = std::chrono::milliseconds(500);
// A member is down after this many checks in a row without a recent heartbeat. Counting checks instead of time keeps a
// node that was suspended itself from blaming the others.
inline constexpr int max_silent_checks = 6;

class MemberWatch {
 public:
  MemberWatch(const Membership& members, const HeartbeatMonitor& heartbeats, Logger& log)
      : members_(members), heartbeats_(heartbeats), log_(log) {}

  void run(io::TaskScope& scope) {
    scope.spawn("watch members", io::every(member_check_interval, [this] { check(); }));
  }
  // Returns true for this node, and for a member that has responded to this process and has not fallen silent since.
  bool responds(const io::NodeId& id) const;

 private:
  struct Contact {
    bool heard = false;
    int silent_checks = 0;  // At most max_silent_checks.
  };
  void check();
  Contact contact_of(const io::NodeId& id) const;

  const Membership& members_;
  const HeartbeatMonitor& heartbeats_;
  Logger& log_;
  mutable Mutex mutex_;
  std::map<io::NodeId, Contact> contacts_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
