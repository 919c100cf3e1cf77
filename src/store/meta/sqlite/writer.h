// Writer applies groups of commits to the database in one transaction and reports an outcome for each. Private to this
// module.
//
// Thread safety: use it from one thread at a time.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/log.h"
#include "store/meta/sqlite/database_impl.h"
#include "store/meta/store.h"

namespace hansa::meta::sqlite {

class Writer {
 public:
  struct Outcome {
    Result<CommitOutcome> result = CommitOutcome{};
    ChangeSet changes;                            // Empty unless committed.
    std::optional<Error> failure = std::nullopt;  // Why the status is CommitStatus::unknown.
  };

  Writer(Vfs& vfs, DatabaseOptions options, std::vector<Projection*> projections, Logger& log)
      : vfs_(vfs), options_(std::move(options)), projections_(std::move(projections)), log_(log) {}

  // Opens or creates the database and rebuilds new projections. It writes nothing if neither is needed. Set `check`
  // after an unclean shutdown to run check_structure().
  Result<void> open(bool check);
  // Deletes the leased keys of the previous process. Call it before the first commit.
  Result<void> drop_leased_keys();
  Revision revision() const { return revision_; }

  // Applies `commits` in one transaction. An error that one commit causes, such as a rejection by a projection, does
  // not affect the others. If COMMIT fails, another transaction overwrites its place in the WAL, so that it cannot
  // reappear after a crash, and the commits report the error. If that fails too, their status is CommitStatus::unknown.
  std::vector<Outcome> apply(std::span<const Commit> commits);

  // Returns the keys attached to `lease`, or to any lease if it is 0.
  Result<std::vector<std::string>> leased_keys(LeaseId lease);

 private:
  // The result of one BEGIN ... COMMIT. An error before COMMIT leaves the database unchanged.
  struct Attempt {
    std::vector<Outcome> outcomes;
    std::optional<Error> commit_failed;  // Set if the COMMIT statement failed.
  };
  Result<void> begin();
  std::vector<Outcome> after_failed_commit(Attempt attempt);
  Result<void> overwrite_failed_commit();
  Result<Attempt> try_apply(std::span<const Commit> commits);
  Result<Outcome> apply_one(const Commit& commit, Revision next);
  Result<bool> compares_hold(const Commit& commit);
  Result<Change> put(const std::string& key, std::string_view value, LeaseId lease, Revision next);
  Result<bool> remove(const std::string& key, ChangeSet& changes);
  Result<void> reopen();
  Result<void> start_new_wal();
  void roll_back();

  Vfs& vfs_;
  DatabaseOptions options_;
  std::vector<Projection*> projections_;
  Logger& log_;
  // The new connection is always opened before the old one is closed. This keeps the WAL index in memory, which records
  // the valid frames. After a failed sync, recovery from the file could accept frames that exist only in the page
  // cache.
  std::unique_ptr<RealConnection> connection_;
  bool needs_reopen_ = false;  // Set after a failed BEGIN or COMMIT. The connection is replaced at its next use.
  Revision revision_ = 0;      // The revision of the last applied commit.
};

}  // namespace hansa::meta::sqlite
