// DatabaseUpdater keeps the registry's copy of one trivy database current. Every node that has trivy runs it, and the
// leader of a task performs each check. A database is used only after the leader has unpacked and checked it.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "extensions/scan/content.h"
#include "extensions/scan/ports.h"
#include "extensions/scan/settings/settings.h"
#include "extensions/scan/workspace.h"
#include "net/upstream/client.h"

namespace hansa::scan {

// DatabaseOrigin reads the artifact of one trivy database from another registry or from this one.
class DatabaseOrigin {
 public:
  // `client` is null if the source is local.
  DatabaseOrigin(const Ports& ports, DatabaseSource source, std::shared_ptr<upstream::Client> client);

  const DatabaseSource& source() const { return source_; }
  // Returns SourceFacts::offered.
  Result<std::optional<std::string>> offered(catalog::Snapshot& view) const;
  io::Task<Result<upstream::FetchedManifest>> manifest();
  // The bytes are not verified. Reading fails with ErrorCode::too_large beyond the size of the layer.
  io::Task<Result<std::shared_ptr<io::ByteSource>>> open(oci::Descriptor layer);

 private:
  upstream::Source at_upstream() const { return {.repository = source_.repository, .background = true}; }

  const Ports& ports_;
  const DatabaseSource source_;
  const std::shared_ptr<upstream::Client> client_;
};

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
