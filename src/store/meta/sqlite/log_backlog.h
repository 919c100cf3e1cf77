// LogBacklog keeps in memory the end of a WAL that a full disk has refused, and writes it when there is space again. A
// derived database, such as a node's view, therefore opens and stays current on a full disk.
//
// The disk always has a prefix of the WAL, which is what a power failure would leave. sync() fails while frames are
// only in memory. SQLite syncs the WAL before a checkpoint, so the main file never gets ahead of that prefix.
//
// Thread safety: all methods are thread-safe. The disk must outlive this object, which must outlive its files.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/io/disk.h"
#include "base/mutex.h"

namespace hansa::meta::sqlite {

inline constexpr std::uint64_t max_log_backlog = 64 * MiB;

class LogBacklog {
 public:
  // `path` is that of the WAL. A write that would leave more than `limit` bytes in memory fails with the disk's error.
  // With a limit of 0, the database can still be opened and read.
  LogBacklog(io::Disk& disk, std::string path, std::uint64_t limit)
      : disk_(disk), path_(std::move(path)), limit_(limit) {}

  const std::string& path() const { return path_; }
  // Opens the WAL. If there is no space to create it, it is created later.
  Result<std::unique_ptr<io::File>> open(io::OpenMode mode);
  // Takes all of the WAL into memory, whatever the limit, so that it is written again before a sync succeeds.
  Result<void> hold_all();
  // Drops the backlog of a WAL that is being deleted.
  void forget();

 private:
  class Handle;

  // Extends the backlog backwards, so that it begins at `offset` or earlier.
  Result<void> hold_from(std::uint64_t offset) HANSA_REQUIRES(mutex_);
  Result<void> drain() HANSA_REQUIRES(mutex_);

  io::Disk& disk_;
  const std::string path_;
  const std::uint64_t limit_;
  Mutex mutex_;
  std::atomic<bool> holding_ = false;  // Changed under the mutex. While it is false, files use the disk without a lock.
  // While holding, the WAL consists of the file's first `begin_` bytes, followed by `bytes_`.
  std::uint64_t begin_ HANSA_GUARDED_BY(mutex_) = 0;
  std::vector<std::byte> bytes_ HANSA_GUARDED_BY(mutex_);
  bool has_new_header_ HANSA_GUARDED_BY(mutex_) = false;  // The last write began a new WAL, which has no frames yet.
};

}  // namespace hansa::meta::sqlite
