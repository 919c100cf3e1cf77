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

#include "base/io/clock.h"
#include "base/mutex.h"
#include "catalog/jobs/feed_consumer.h"
#include "extensions/search/table.h"
#include "store/meta/sqlite/database_impl.h"

namespace hansa::search {

// Raise this when the tables, the encoding or the rules for a Content change. A file of another format is rebuilt.
inline constexpr std::int64_t index_format = 2;

// IndexFile is the open SQLite file of the search index, with its writer and its readers.
//
// Thread safety: read(), damaged() and note_damage() are thread-safe. One thread at a time may use the other methods.
class IndexFile {
 public:
  // Opens or creates the file. `owner` identifies the registry. Fails with ErrorCode::corrupt if the file is damaged,
  // and with ErrorCode::unsupported if it has another owner or format or is not a search index.
  static Result<std::shared_ptr<IndexFile>> open(io::Disk& disk, io::Clock& clock, const std::string& path,
                                                 const std::string& owner);
  // Removes the file if it exists. REQUIRES: it is not open.
  static Result<void> remove(io::Disk& disk, const std::string& path);

  meta::sqlite::Connection& writer() { return *writer_; }
  Result<std::unique_ptr<meta::sqlite::ReadTransaction>> read() { return readers_.begin(); }

  // The commit up to which the rows reflect the catalog, or nullopt if they must be compared with it.
  Result<std::optional<jobs::FeedCursor>> cursor();
  Result<void> set_cursor(const std::optional<jobs::FeedCursor>& cursor);

  bool damaged() const { return vfs_.found_damage(); }
  void note_damage() { vfs_.note_damage(); }

 private:
  IndexFile(io::Disk& disk, io::Clock& clock, const meta::sqlite::DatabaseOptions& options)
      : vfs_(disk, clock), readers_(vfs_, options) {}
  Result<void> create_or_check(const std::string& identity);

  meta::sqlite::Vfs vfs_;
  std::unique_ptr<meta::sqlite::RealConnection> writer_;
  meta::sqlite::ReaderPool readers_;
};

struct IndexView {
  std::shared_ptr<IndexFile> file;  // Must outlive `read`.
  std::unique_ptr<meta::sqlite::ReadTransaction> read;
  std::shared_ptr<const Table> table;
};

class Index {
 public:
  Index(io::Disk& disk, io::Clock& clock, std::string path, std::string owner)
      : disk_(disk), clock_(clock), path_(std::move(path)), owner_(std::move(owner)) {}

  // Why a file is replaced. The new one is empty unless the reason is `copied`.
  enum class Fault : std::uint8_t { none, absent, deleted, damaged, foreign, copied };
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

  // Makes ensure_open() replace the current file with the one at copy_path().
  void adopt_copy();
  // Moves all commits from the WAL into the file, and returns a view during whose life the file does not change. Later
  // commits stay in the WAL. Fails with ErrorCode::unavailable while a query reads an older state.
  Result<IndexView> freeze();

  const std::string& path() const { return path_; }
  std::string copy_path() const { return path_ + ".copy"; }
  std::string identity() const;  // Is equal on the nodes that can use each other's files.

 private:
  std::shared_ptr<IndexFile> file() const;
  void publish(std::shared_ptr<IndexFile> file);
  Result<void> install_copy();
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
