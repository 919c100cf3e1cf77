// A thin wrapper around SQLite. A database runs in WAL mode with one writer and a pool of readers that cache their
// statements. All I/O goes through io::Disk (vfs.h), so that the simulator can inject faults. Every page has a
// checksum, so a flipped bit yields ErrorCode::corrupt instead of a wrong result.
//
// Only .cc files of the modules listed in tools/modules.txt may include sqlite3.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/io/disk.h"
#include "base/log.h"
#include "base/result.h"
#include "store/meta/store.h"

struct sqlite3;
struct sqlite3_stmt;

namespace hansa::meta::sqlite {

// A prepared statement, borrowed from its connection's cache. Columns are numbered from 0 and parameters from 1. Bound
// text and blobs must stay valid until reset(). The results of column_*() are valid until the next step() or reset().
// The destructor resets the statement, and must run before the connection is returned to its pool or closed.
class Statement {
 public:
  // `borrowed` is the connection's count of live Statement objects.
  Statement(sqlite3_stmt* statement, sqlite3* connection, std::size_t& borrowed);
  ~Statement();
  Statement(Statement&& other) noexcept;
  Statement& operator=(Statement&&) = delete;

  Statement& bind(int index, std::int64_t value);
  Statement& bind(int index, std::string_view text);
  Statement& bind(int index, ConstBytes blob);

  Result<bool> step();  // Returns true if a row is available and false at the end.
  Result<void> run();   // Runs to completion and discards the rows.
  void reset();

  std::int64_t column_int(int index) const;
  std::string_view column_text(int index) const;
  ConstBytes column_blob(int index) const;
  bool column_null(int index) const;

 private:
  sqlite3_stmt* statement_;
  sqlite3* connection_;
  std::size_t* borrowed_;
};

// A database connection.
//
// Thread safety: use it from one thread at a time.
class Connection {
 public:
  virtual ~Connection() = default;
  virtual Result<Statement> prepare(std::string_view sql) = 0;  // Statements are cached by their SQL text.
  virtual Result<void> execute(std::string_view sql) = 0;  // Runs one or more statements and discards their results.
  virtual std::int64_t changes() const = 0;  // Returns the number of rows that the last statement changed.
  virtual std::int64_t last_insert_id() const = 0;
};

// A set of tables derived from the key-value records. apply() runs in the transaction that writes the records, so the
// two are always consistent. If a database has not seen this name and schema version, the tables are recreated and
// rebuilt from all records.
class Projection {
 public:
  virtual ~Projection() = default;
  virtual std::string_view name() const = 0;
  virtual int schema_version() const = 0;
  virtual Result<void> create(Connection& connection) = 0;  // Drops the old tables and creates empty ones.
  virtual Result<void> apply(Connection& connection, const ChangeSet& changes) = 0;
  // Called in the last transaction of a reload up to `revision`. The intermediate changes since the last change set are
  // unknown, so any ages that the tables track must restart now.
  virtual Result<void> history_lost(Connection& connection, Revision revision);
};

// A read transaction on a pooled connection. It shows the records and the projected tables at one revision. Keep it
// short, because it prevents the WAL from being reset (T7).
//
// Thread safety: use it from one thread, and do not hold it across a co_await.
class ReadTransaction : public Snapshot {
 public:
  virtual Connection& connection() = 0;
};

struct DatabaseOptions {
  std::string path;  // An absolute path in an existing directory.
  // The number of idle reader connections to keep.
  std::size_t readers = 8;
  std::int64_t cache_bytes = 64 * 1024 * 1024;  // The total page cache of all connections.
  int checkpoint_pages = 1000;                  // The WAL is checkpointed each time it has grown by this many pages.
  bool full_sync = true;  // True selects synchronous=FULL, for the source of truth. Views use NORMAL.
};

class Store;  // Defined in store.h.

}  // namespace hansa::meta::sqlite
