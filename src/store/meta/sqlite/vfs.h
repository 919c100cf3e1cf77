// Vfs is a SQLite VFS that does all file I/O through io::Disk, so that the simulator can lose, tear and corrupt
// SQLite's writes.
//
// - Every page of a main database ends with an 8-byte checksum of its content and page number, in space reserved with
//   SQLITE_FCNTL_RESERVE_BYTES. A mismatch yields SQLITE_IOERR_DATA, which becomes ErrorCode::corrupt. Checksums of WAL
//   pages are computed when a page is written or first read, and kept in memory. SQLite's recovery verifies the WAL by
//   itself.
// - Locks and the WAL index are kept in memory and shared by the connections of one Vfs. The lock on the node's data
//   directory excludes other processes.
// - The first sync of a file also syncs its directory, because the directory entry may not be durable yet.
// - After a failed fsync, WAL data may exist only in the page cache, while the kernel considers it clean. rewrite_wal()
//   therefore writes the WAL of a crashed process again before SQLite reads it (P1).
// - SQLite takes the salts of WAL headers from its process-wide random generator. They do not affect behavior, so the
//   simulator stays deterministic.
//
// Create one Vfs per database, before the first connection, and destroy it after the last.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/mutex.h"

struct sqlite3_vfs;

namespace hansa::meta::sqlite {

inline constexpr int page_size = 4096;  // In bytes. It is a constant so that a corrupt header cannot change it.
inline constexpr int page_reserve = 8;  // The size of the checksum at the end of each page, in bytes.

class LogBacklog;

class Vfs {
 public:
  Vfs(io::Disk& disk, io::Clock& clock);
  ~Vfs();
  Vfs(const Vfs&) = delete;
  Vfs& operator=(const Vfs&) = delete;
  const char* name() const { return name_.c_str(); }

  struct PathState;  // State shared by all open handles of one path.
  io::Disk& disk() { return disk_; }
  io::Clock& clock() { return clock_; }
  std::shared_ptr<PathState> state_of(const std::string& path);

  // Lets the database at `path` be opened on a full disk, and keep `limit` bytes of its WAL in memory (log_backlog.h).
  // Call it at most once, before any other method.
  void allow_backlog(const std::string& path, std::uint64_t limit);
  // Open and remove a file, together with its backlog if it has one.
  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode);
  Result<void> remove(const std::string& path);
  // Rewrites and syncs the WAL of the database at `path`. Call it before the first connection. Returns true if there
  // was a WAL, which means that the previous process did not close the database.
  Result<bool> rewrite_wal(const std::string& path);

  // Returns true if any connection has found a corrupt or missing page in the main database.
  bool found_damage() const { return found_damage_; }
  void note_damage() { found_damage_ = true; }

 private:
  io::Disk& disk_;
  io::Clock& clock_;
  std::string name_;
  std::unique_ptr<sqlite3_vfs> vfs_;
  std::unique_ptr<LogBacklog> backlog_;  // May be null.
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<PathState>> states_ HANSA_GUARDED_BY(mutex_);
  std::atomic<bool> found_damage_ = false;
};

}  // namespace hansa::meta::sqlite
