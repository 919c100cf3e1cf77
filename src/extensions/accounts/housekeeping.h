// Housekeeping is the periodic work on accounts. Every node stores the times at which keys were used. One node at a
// time removes expired records and rotates the signing key. A node that finds nothing to do writes nothing.
//
// Thread safety: use it from one task at a time. The constructor's arguments must outlive the object.
#pragma once

#include <chrono>

#include "base/log.h"
#include "catalog/jobs/runner.h"
#include "extensions/accounts/accounts.h"
#include "registry/auth/audit.h"
#include "store/meta/store.h"

namespace hansa::accounts {

inline constexpr io::Duration housekeeping_interval = std::chrono::minutes(10);
// An expired key stays listed for at least this long, so that its owner can see why it stopped working.
inline constexpr io::Duration expired_key_retention = std::chrono::days(30);

class Housekeeping {
 public:
  Housekeeping(Accounts& accounts, Logger& log, auth::Audit audit) : accounts_(accounts), log_(log), audit_(audit) {}

  // Does the work at every interval until the task is cancelled.
  io::Task<void> run();

 private:
  io::Task<Result<void>> run_once(jobs::Round& round);

  Accounts& accounts_;
  Logger& log_;
  auth::Audit audit_;
};

}  // namespace hansa::accounts
