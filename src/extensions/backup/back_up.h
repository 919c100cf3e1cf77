// Adds a generation to a destination (docs/design/backup.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/io/clock.h"
#include "extensions/backup/destination.h"
#include "extensions/backup/progress.h"
#include "extensions/backup/source.h"

namespace hansa::backup {

// A registry that cannot supply this many blobs has an outage, and the backup fails.
inline constexpr std::size_t max_missing_blobs = 1000;

struct BackupPorts {
  Source& source;
  Destination& destination;
  io::Clock& clock;
  io::Random& random;
  ProgressMeter& progress;
  // The time of a source that is not current. It dates the generation.
  std::optional<io::WallTime> as_of = std::nullopt;
};

struct BackupReport {
  Generation generation;
  std::uint64_t copied_blobs = 0;  // Those that the destination did not have yet.
  std::uint64_t copied_bytes = 0;
  std::map<oci::Digest, std::string> missing;  // With the repository and the reason.
};

// If the registry has lost blobs, the generation is written without them, and the report lists them. After an error or
// a crash there is no new generation, and the next call does not copy the same blobs again.
io::Task<Result<BackupReport>> back_up(BackupPorts ports);

}  // namespace hansa::backup
