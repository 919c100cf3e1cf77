// RobotUsage collects the times at which robots log in and stores them in the background, so that a login needs no
// commit. They have records of their own, because a use must neither change a robot's version nor reach paired sites.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "extensions/namespaces/records.h"

namespace hansa::namespaces {

inline constexpr io::Duration robot_usage_interval = std::chrono::minutes(1);  // Between two calls of flush().

class RobotUsage {
 public:
  explicit RobotUsage(catalog::Catalog& catalog) : catalog_(catalog) {}

  void note(const auth::Login& robot);
  // Returns the stored times of a namespace, or later ones that this node has not stored. A stored time may be early by
  // accounts::last_use_precision.
  Result<RobotUses::Times> last_uses(catalog::Snapshot& view, const std::string& name) const;
  // Stores the collected times. After a failure, the remaining ones are kept for the next call.
  io::Task<Result<void>> flush();

 private:
  using ByNamespace = std::map<std::string, RobotUses::Times>;
  ByNamespace collected() const;

  catalog::Catalog& catalog_;
  mutable Mutex mutex_;
  ByNamespace collected_ HANSA_GUARDED_BY(mutex_);  // Bounded by the number of robots.
};

}  // namespace hansa::namespaces
