// Workspace is the scanner's directory on this node. It holds the unpacked databases and a directory for each running
// scan. All of it can be made again from the blob plane.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/io/semaphore.h"
#include "extensions/scan/ports.h"

namespace hansa::scan {

class Workspace {
 public:
  Workspace(const Ports& ports, std::string root);

  // Removes what the scans of an earlier process have left. Blocks.
  Result<void> clear();
  // Unpacks a database from the internal repository, unless this node has it, and returns DatabaseVersion::updated_at.
  // Fails with ErrorCode::invalid if the archive is not a usable database.
  io::Task<Result<std::string>> install(DatabaseKind kind, oci::Digest archive);

  // Removes all other unpacked databases.
  io::Task<Result<void>> keep_only(Databases databases);
  // Returns a new directory with these databases below trivy_cache. They are hard links, so they stay while a later
  // call removes the databases that are no longer current.
  io::Task<Result<std::string>> prepare(Databases databases);
  io::Task<Result<void>> write_file(std::string path, std::string_view content);
  // Removes a directory with its content, even in a cancelled task. Logs a failure.
  io::Task<void> remove(std::string directory);

 private:
  io::Task<Result<std::string>> make_directory();
  io::Task<Result<std::string>> unpack(DatabaseKind kind, oci::Digest archive, std::string scratch);
  io::Task<Result<void>> link_database(DatabaseKind kind, std::optional<DatabaseVersion> version,
                                       std::string directory);
  Result<void> remove_databases_except(const Databases& databases);

  const Ports& ports_;
  const std::string databases_;
  const std::string runs_;
  io::Semaphore preparing_{"preparing scans", 1};
  std::string prepared_;  // The fingerprint of the databases in the last call of prepare().
};

}  // namespace hansa::scan
