// Implements the interfaces of database.h. Outside this module, only the search index uses them, for its own file.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "store/meta/sqlite/database.h"
#include "store/meta/sqlite/vfs.h"

namespace hansa::meta::sqlite {

// Converts a SQLite result code. A bad page checksum or a malformed file becomes ErrorCode::corrupt, and a full disk
// becomes out_of_space.
Error sqlite_error(sqlite3* connection, int code, std::string_view context);

class RealConnection final : public Connection {
 public:
  enum class Role : std::uint8_t { writer, reader };
  static Result<std::unique_ptr<RealConnection>> open(Vfs& vfs, const DatabaseOptions& options, Role role);
  ~RealConnection() override;
  RealConnection(const RealConnection&) = delete;
  RealConnection& operator=(const RealConnection&) = delete;

  Result<Statement> prepare(std::string_view sql) override;
  Result<void> execute(std::string_view sql) override;
  std::int64_t changes() const override;
  std::int64_t last_insert_id() const override;

  // Runs one cached statement and discards its results. Used for BEGIN and COMMIT, which every transaction needs.
  Result<void> run(std::string_view sql);

  // Copies the whole database into `target`, which must not be in use. The source may be written concurrently.
  Result<void> copy_to(RealConnection& target);
  bool is_idle() const { return borrowed_ == 0; }  // Returns true if no Statement of this connection is live.

 private:
  explicit RealConnection(sqlite3* handle) : handle_(handle) {}
  // Compares lengths first, because statements share long prefixes but rarely have the same length.
  struct ShorterFirst {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const {
      return a.size() != b.size() ? a.size() < b.size() : a < b;
    }
  };

  sqlite3* handle_;
  std::map<std::string, sqlite3_stmt*, ShorterFirst> statements_;
  std::size_t borrowed_ = 0;
};

// Copies the current state of the database to the new file `path`. The source may be written concurrently. Fails with
// ErrorCode::exists if `path` exists.
Result<void> copy_database(Vfs& vfs, const DatabaseOptions& options, const std::string& path);

// A pool of read connections, each used by one transaction at a time. If the pool is empty it opens another connection,
// so a reader never waits for another. At most options.readers idle connections stay open.
//
// Thread safety: all methods are thread-safe.
class ReaderPool {
 public:
  ReaderPool(Vfs& vfs, DatabaseOptions options) : vfs_(vfs), options_(std::move(options)) {}
  Result<std::unique_ptr<ReadTransaction>> begin();

 private:
  class Transaction;
  Result<std::unique_ptr<RealConnection>> take();
  void release(std::unique_ptr<RealConnection> connection);

  Vfs& vfs_;
  DatabaseOptions options_;
  Mutex mutex_;
  std::vector<std::unique_ptr<RealConnection>> idle_ HANSA_GUARDED_BY(mutex_);
};

// Returns the first key after all keys that start with `prefix`, or an empty string if there is none.
std::string end_of_prefix(std::string_view prefix);

}  // namespace hansa::meta::sqlite
