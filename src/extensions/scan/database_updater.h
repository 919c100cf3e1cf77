// DatabaseUpdater keeps the registry's copy of one trivy database current. Every node that has trivy runs it, and the
// leader of a task performs each check. A database is used only after the leader has unpacked and checked it.
#pragma once

#include <span>
#include <string>

#include "extensions/scan/content.h"
#include "extensions/scan/database_origin.h"
#include "extensions/scan/workspace.h"

namespace hansa::scan {

class DatabaseUpdater {
 public:
  DatabaseUpdater(const Ports& ports, Workspace& workspace, DatabaseKind kind, DatabaseOrigin origin,
                  io::Duration interval);

  // Returns true if the database should be checked now.
  Result<bool> is_due();
  // Checks the source, fetches a new version, and records the outcome, which may be a failure. Fails only if the
  // outcome cannot be recorded.
  io::Task<Result<void>> update(catalog::TaskLeadership leadership);

 private:
  struct Fetched {
    KeptContent kept;
    std::string updated_at;
  };
  // Sets `offered` as soon as it is known.
  io::Task<Result<Fetched>> fetch(std::string& offered);
  // `outcome` has the new version, or the reason why there is none.
  RecordChange record_check(catalog::TaskLeadership leadership, std::string offered,
                            Result<DatabaseVersion> outcome) const;

  const Ports& ports_;
  Workspace& workspace_;
  const DatabaseKind kind_;
  DatabaseOrigin origin_;
  const io::Duration interval_;
  bool adopted_ = false;  // See SourceFacts.
};

// Runs the updaters, in their order, until the task is cancelled.
io::Task<void> run_updates(const Ports& ports, std::span<DatabaseUpdater> updaters);

}  // namespace hansa::scan
