// DestinationLock lets one command at a time write to a destination. A prune would delete blobs that a running backup
// relies on. Of two backups, the one with the older snapshot could finish last and become the newest generation.
//
// A command writes locks/<kind>-<id> once, and rewrites locks/<kind>-<id>.beat while it runs. A command that sees a
// beat stay the same for a minute deletes the lock. Its owner, which may only have been paused, learns of that from
// check(). So the lock needs neither equal clocks nor conditional writes.
//
// Thread safety: as for Storage.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "extensions/backup/progress.h"
#include "extensions/backup/storage.h"

namespace hansa::backup {

inline constexpr io::Duration lock_expiry = std::chrono::minutes(1);

class DestinationLock {
 public:
  enum class Kind : std::uint8_t { backup, prune };

  // The references must outlive the lock.
  DestinationLock(Storage& storage, io::Random& random, Kind kind, ProgressMeter& progress);

  // Runs `work` with the lock. A backup waits for a running prune. Otherwise the call fails with ErrorCode::conflict
  // while another command runs.
  io::Task<Result<void>> run(std::function<io::Task<Result<void>>()> work);
  // Fails with ErrorCode::conflict if the lock was taken away since run() began.
  io::Task<Result<void>> check();

 private:
  io::Task<void> beat();
  io::Task<Result<std::vector<std::string>>> rivals();
  bool yields_to(const std::string& rival, int beats) const;
  io::Task<Result<void>> await_rivals();
  io::Task<Result<void>> remove(std::string key);

  Storage& storage_;
  const Kind kind_;
  const std::string key_;
  ProgressMeter& progress_;
};

}  // namespace hansa::backup
