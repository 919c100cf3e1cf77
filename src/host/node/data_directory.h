// DataDirectory locks the data directory and monitors it while the node runs.
//
// SQLite keeps its files open, but blobs and disk.json are accessed by path. If a disk is mounted over the directory
// after the node has started, the open database and the paths belong to different registries, and a sweep would delete
// every blob of the real one. The node therefore checks regularly that the path still leads to the directory that it
// locked. The same check detects a backup that was restored over a running node, because hansa.db is then no longer the
// open file.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/io/disk.h"
#include "base/io/task.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"
#include "host/node/reserve.h"

namespace hansa::node {

class DataDirectory {
 public:
  struct Settings {
    std::string root;
    std::uint64_t reserve = 0;        // The size of the reserve file in bytes (host/node/reserve.h). 0 disables it.
    std::function<void()> displaced;  // See node::Options::displaced.
  };
  DataDirectory(io::Disk& disk, Logger& log, Settings settings);

  // Creates the directory if necessary and locks it. Blocks.
  Result<void> lock();
  void unlock();
  // Returns true if the directory and hansa.db are still the ones that were opened. Otherwise logs an error and calls
  // `displaced`. Blocks. Callable from any thread.
  bool in_place() const;
  // Call before creating a new catalog. Fails with ErrorCode::corrupt if the directory contains blobs, because the new
  // catalog would not reference them and garbage collection would delete them.
  Result<void> check_new() const;
  // Like in_place(), but fails with ErrorCode::conflict. Call before writing to the directory.
  Result<void> check() const;
  // Returns the disk on which the databases and disk.json can use the reserve.
  io::Disk& metadata_disk() { return settings_.reserve > 0 ? *with_reserve_ : disk_; }
  // Calls in_place() and maintains the reserve file every few seconds, until cancelled.
  io::Task<void> watch();
  // Creates an empty hansa.db-wal after the database was closed cleanly. If a copy of this directory is later restored
  // over a crashed node, the empty file replaces that node's WAL, which SQLite would otherwise apply to the older
  // database. Blocks.
  void leave_empty_log();

 private:
  bool has_database() const;
  io::Disk& disk_;
  Logger& log_;
  const Settings settings_;
  std::unique_ptr<io::DirectoryLock> lock_;
  Reserve reserve_;
  const std::unique_ptr<io::Disk> with_reserve_;
  mutable Mutex mutex_;
  mutable std::unique_ptr<io::File> database_ HANSA_GUARDED_BY(mutex_);  // hansa.db as it was at the first check.
};

}  // namespace hansa::node
