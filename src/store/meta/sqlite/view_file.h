// ViewFile manages the file of a Replica and its readers. The file is only a copy, so a corrupt one is quarantined and
// replaced by an empty one once it has no readers. Private to this module.
//
// Thread safety: call open() and quarantine() from the replica's writing thread. The other methods are thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "base/log.h"
#include "base/mutex.h"
#include "store/meta/sqlite/database_impl.h"

namespace hansa::meta::sqlite {

class ViewFile {
 public:
  ViewFile(io::Disk& disk, io::Clock& clock, Logger& log, DatabaseOptions options);

  // Call before the first connection. Returns true if the previous process did not close the file.
  Result<bool> open();
  Result<std::unique_ptr<RealConnection>> connect(RealConnection::Role role);
  Result<std::unique_ptr<ReadTransaction>> read();
  Result<void> copy_to(const std::string& path);

  // Returns true if any read, including a query on ReadTransaction::connection(), has found corruption, or if
  // note_damage() was called.
  bool damaged();
  void note_damage() { damaged_ = true; }
  // Renames the file to <path>.damaged, so that the next connection creates an empty one. The caller must have closed
  // its connection. Fails with ErrorCode::unavailable while the file has readers.
  Result<void> quarantine();
  // After quarantine(), read() fails until the owner has reloaded the file and called set_complete().
  void set_complete() { complete_ = true; }
  bool complete() const { return complete_; }
  const std::string& path() const { return options_.path; }

 private:
  struct Opened;
  class Transaction;
  std::shared_ptr<Opened> opened();

  io::Disk& disk_;
  io::Clock& clock_;
  Logger& log_;
  const DatabaseOptions options_;
  std::atomic<bool> damaged_ = false;
  std::atomic<bool> complete_ = true;
  Mutex mutex_;
  std::shared_ptr<Opened> opened_ HANSA_GUARDED_BY(mutex_);  // Every reader holds a reference.
};

}  // namespace hansa::meta::sqlite
