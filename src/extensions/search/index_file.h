// IndexFile is the open SQLite file of the search index, with its writer and its readers.
//
// Thread safety: read(), damaged() and note_damage() are thread-safe. One thread at a time may use the other methods.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "catalog/jobs/feed_consumer.h"
#include "store/meta/sqlite/database_impl.h"

namespace hansa::search {

// Raise this when the tables, the encoding or the rules for a Content change. A file of another format is rebuilt.
inline constexpr std::int64_t index_format = 1;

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

}  // namespace hansa::search
