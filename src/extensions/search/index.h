// Index keeps the index file and the table in memory, and lets queries see both in the same state.
//
// Thread safety: view(), table() and note_damage() are thread-safe. One thread at a time may use the other methods. All
// but table() and note_damage() may block.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "extensions/search/index_file.h"
#include "extensions/search/table.h"

namespace hansa::search {

struct IndexView {
  std::shared_ptr<IndexFile> file;  // Must outlive `read`.
  std::unique_ptr<meta::sqlite::ReadTransaction> read;
  std::shared_ptr<const Table> table;
};

class Index {
 public:
  Index(io::Disk& disk, io::Clock& clock, std::string path, std::string owner)
      : disk_(disk), clock_(clock), path_(std::move(path)), owner_(std::move(owner)) {}

  // Why a file is replaced by an empty one.
  enum class Fault : std::uint8_t { none, absent, deleted, damaged, foreign };
  // Opens the file unless it is open and intact, and replaces it if necessary. Returns nullopt if nothing was done.
  // Otherwise the table is empty now. Fails with ErrorCode::unavailable while queries still read a faulty file.
  Result<std::optional<Fault>> ensure_open();
  // REQUIRES: no view exists.
  void close();

  // Fails with ErrorCode::unavailable while no file is open.
  Result<IndexView> view();
  std::shared_ptr<const Table> table() const;
  // Runs `change` in a transaction, and applies what it returns to the table. Fails like view().
  Result<void> write(const std::function<Result<Table::Changes>(IndexFile&)>& change);
  // Makes ensure_open() replace the current file.
  void note_damage();

  const std::string& path() const { return path_; }

 private:
  std::shared_ptr<IndexFile> file() const;
  void publish(std::shared_ptr<IndexFile> file);
  bool is_missing() const;

  io::Disk& disk_;
  io::Clock& clock_;
  const std::string path_;
  const std::string owner_;
  Fault fault_ = Fault::none;            // Of the file that has not been replaced yet.
  std::shared_ptr<IndexFile> retiring_;  // A faulty file that may still have readers.
  Mutex commit_mutex_;                   // Makes a commit and the change of the table one step for view().
  mutable Mutex mutex_;                  // Never held during I/O.
  std::shared_ptr<IndexFile> file_ HANSA_GUARDED_BY(mutex_);
  std::shared_ptr<const Table> table_ HANSA_GUARDED_BY(mutex_) = std::make_shared<Table>();
};

}  // namespace hansa::search
