// BlobSweeper is the part of garbage collection that removes bytes, after GarbageCollector has removed the records that
// referenced them. storage/disk_sweeper.h and storage/bucket_sweeper.h implement it.
//
// Thread safety: is_shared() and swept() may be called from any thread. Call the others while holding the
// CollectionLock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::maintenance {

// Returns whether unreferenced bytes may be removed now. They must stay while the metadata store may have lost commits,
// and while the data directory is not in place. Called on a pool thread, so it may block.
using MaySweep = std::function<bool()>;
// Receives one line of text for the operator.
using PrintLine = std::function<void(const std::string&)>;

// A cycle examines only the repositories and files that may have become garbage. As a check, each repository and each
// file is examined at least this often (ADR 111).
inline constexpr io::Duration full_collection_interval = std::chrono::hours(24);

// One collection cycle of one store.
struct Cycle {
  std::string store;    // "default" or a subPaths route.
  bool manual = false;  // An operator has asked for it.
};

class BlobSweeper {
 public:
  virtual ~BlobSweeper() = default;
  // Returns true if all nodes see the same bytes, so that only one node sweeps them.
  virtual bool is_shared() const = 0;
  // Fails with ErrorCode::precondition and the reason if no record may be collected now.
  virtual io::Task<Result<void>> require_collectable() = 0;
  // Deletes what earlier cycles moved to the trash, and moves unreferenced bytes there.
  virtual io::Task<Result<void>> sweep(Cycle cycle) = 0;
  // Prints what sweep() would do, as far as that does not follow from the records that a dry run prints.
  virtual io::Task<Result<void>> dry_run(Cycle cycle, const PrintLine& print) = 0;
  // Takes blobs out of the trash again, and returns their number.
  virtual io::Task<Result<std::size_t>> restore_trash() = 0;
  // Returns how many blobs this process has moved to the trash or deleted directly.
  virtual std::uint64_t swept() const = 0;
};

}  // namespace hansa::maintenance
