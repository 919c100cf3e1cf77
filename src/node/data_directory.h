// DataDirectory: the data directory as a whole: its lock, and what looks after it while the node runs.
//
// SQLite keeps its files open, while blobs and disk.json are reached by path. Where the disk is mounted only after the
// start, the two are of different registries: a sweep would remove every blob of the real one. So it is asked often
// whether the directory is still the one that was locked. The same holds for a backup that is laid over the directory while
// the node runs: hansa.db is then another file than the one that is open.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/disk.h"
#include "io/task.h"
#include "base/mutex.h"

namespace hansa::node {

class DataDirectory {
 public:
  struct Settings {
    std::string root;
    std::uint64_t reserve = 0;        // bytes (node/reserve.h); 0: none
    std::function<void()> displaced;  // node::Options
  };
  DataDirectory(io::Disk& disk, Logger& log, Settings settings) : disk_(disk), log_(log), settings_(std::move(settings)) {}

  // Makes the directory if it is absent. Blocks.
  Result<void> lock();
  void unlock();
  // Where it is not, that was said and `displaced` called. Blocks; from any thread.
  bool in_place() const;
  // Before a catalog is founded: corrupt where blobs lie, which it would not name, so that all would be removed.
  Result<void> check_new() const;
  // The same as in_place(), as an error, for who is about to write there.
  Result<void> check() const;
  // Before a start writes anything: gives up the reserve where nothing else is left. Blocks.
  void use_reserve();
  // Looks every few seconds and keeps the reserve, until cancelled.
  io::Task<void> watch();
  // After a clean end of hansa.db: an empty log beside it, so that a backup of this directory replaces the log of a crash
  // where it is laid over one; that log would be applied to the older database. Blocks.
  void leave_empty_log();

 private:
  bool has_database() const;
  io::Disk& disk_;
  Logger& log_;
  const Settings settings_;
  std::unique_ptr<io::DirectoryLock> lock_;
  bool reserve_gone_ = false;  // for this run: the disk does not say what is left of a quota
  mutable Mutex mutex_;
  mutable std::unique_ptr<io::File> database_;  // as it was when first looked at
};

}  // namespace hansa::node
