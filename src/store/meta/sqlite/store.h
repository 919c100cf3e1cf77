// sqlite::Store is the MetadataStore of a single node. The records and their projections are in one SQLite file and
// change in one transaction with synchronous=FULL, so a commit is durable when it returns and a barrier costs nothing.
// Concurrent commits share one fsync (group commit), but each has its own revision and outcome.
//
// A lease lasts as long as its Lease object, and its TTL is ignored. Its keys are deleted soon after the object is
// destroyed, or when the store is next opened. A put with an ended lease fails with ErrorCode::invalid.
//
// A commit that returns an error never takes effect. If disk errors prevent the store from guaranteeing that, the
// status is CommitStatus::unknown. Later commits succeed as soon as the disk works again. A read of a corrupt page
// fails with ErrorCode::corrupt. If open() finds corruption, its error includes recovery instructions.
//
// Thread safety: as for MetadataStore.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/io/clock.h"
#include "store/meta/feed.h"
#include "store/meta/sqlite/database.h"
#include "store/meta/store.h"

namespace hansa::meta::sqlite {

struct StoreOptions {
  DatabaseOptions database;
  std::size_t max_waiting = 10'000;       // The limit of queued commits. Further ones fail with ErrorCode::too_many.
  std::size_t max_group = 200;            // The limit of commits per SQLite transaction.
  std::size_t history = default_history;  // Limits of the history kept for follow(), in change sets and in bytes.
  std::size_t history_bytes = default_history_bytes;
  // Runs the writer on a dedicated thread, as in the server. The simulator uses the executor's Pool::metadata instead.
  bool own_thread = true;
  std::function<void()> on_own_thread;  // Optional. Called on the writer thread when it starts.
};

class Store : public MetadataStore {
 public:
  // Opens or creates the database. The projections and all reference arguments must outlive the store.
  static Result<std::unique_ptr<Store>> open(io::Disk& disk, io::Clock& clock, Logger& log, StoreOptions options,
                                             std::vector<Projection*> projections);

  // Like snapshot(), but also gives access to the tables of the projections.
  virtual Result<std::unique_ptr<ReadTransaction>> read() = 0;
  // Writes a durable copy of the current state to the new file `path`. Blocks until it is done, while commits continue.
  virtual Result<void> copy_to(const std::string& path) = 0;
  // Stops the writer after the queued commits. Later commits fail with ErrorCode::unavailable.
  virtual void close() = 0;
};

}  // namespace hansa::meta::sqlite
