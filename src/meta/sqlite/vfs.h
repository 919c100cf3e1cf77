// Vfs: lets SQLite reach files only through io::Disk, so that the simulator can lose, tear and flip what SQLite wrote.
//
//  - Every page of a main database ends in 8 bytes of checksum over its bytes and its number (SQLite leaves them free:
//    SQLITE_FCNTL_RESERVE_BYTES). A page that fails it is SQLITE_IOERR_DATA, which Database reports as corrupt. Pages
//    in the WAL are summed in memory when they are written or first read (recovery checks them on its own).
//  - Locks and the WAL index live in this process's memory, shared by the connections of one Vfs: another process is
//    kept out by the directory lock of the node.
//  - The first sync of a handle also syncs the directory: the name may be newer than the last power cut.
//  - A process that died after a failed sync leaves a WAL whose bytes may be in the system's memory only, and the
//    system then says that there is nothing to sync. settle() writes it again before SQLite reads it (P1).
//  - SQLite draws the salts of WAL headers from its process-wide generator, not from here: they never decide anything.
//
// One Vfs per Database; register before the first connection, destroy after the last. Thread-safe as SQLite asks.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "io/clock.h"
#include "io/disk.h"
#include "base/mutex.h"

struct sqlite3_vfs;

namespace hansa::meta::sqlite {

inline constexpr int page_size = 4096;  // bytes; fixed, so that a flipped header cannot change it
inline constexpr int page_reserve = 8;  // bytes of checksum at a page's end

class Vfs {
 public:
  // `gathered`: only where every commit is synced (gathering_file.h).
  enum class LogWrites : std::uint8_t { at_once, gathered };
  Vfs(io::Disk& disk, io::Clock& clock, LogWrites log_writes = LogWrites::at_once);
  ~Vfs();
  Vfs(const Vfs&) = delete;
  Vfs& operator=(const Vfs&) = delete;
  const char* name() const { return name_.c_str(); }

  struct PathState;  // what all handles of one path share
  io::Disk& disk() { return disk_; }
  io::Clock& clock() { return clock_; }
  LogWrites log_writes() const { return log_writes_; }
  std::shared_ptr<PathState> state_of(const std::string& path);

  // Before the first connection to `path`. True: there was a WAL, so the last process did not close the database.
  Result<bool> settle(const std::string& path);

  // A page of a main database failed its checksum, or was not there, whoever asked for it.
  bool met_damage() const { return met_damage_; }
  void note_damage() { met_damage_ = true; }

 private:
  io::Disk& disk_;
  io::Clock& clock_;
  const LogWrites log_writes_;
  std::string name_;
  std::unique_ptr<sqlite3_vfs> vfs_;
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<PathState>> states_;
  std::atomic<bool> met_damage_ = false;
};

}  // namespace hansa::meta::sqlite
