// View is this node's copy of the state machine: the records in SQLite, and the State, which is stored in the same
// transaction as the replica's origin. Private to this module.
//
// The view is ready when it has been checked against the log and has reached its end once. Until then, and again during
// a reload, it serves no reads and notifies no subscribers, so that neither sees it go back.
//
// Thread safety: read(), sums(), follow(), copy_to() and ready() are thread-safe. Call the others on the store's
// executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/semaphore.h"
#include "store/meta/feed.h"
#include "store/meta/log/checkpoints.h"
#include "store/meta/log/health.h"
#include "store/meta/log/state_machine.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::meta::log {

Error view_loading_error();

class View {
 public:
  View(const StorePorts& ports, const StoreOptions& options, Health& health, Checkpoints& checkpoints,
       std::unique_ptr<sqlite::Replica> replica);

  std::function<void(const std::vector<BatchResult>&)> on_applied;
  std::function<void()> on_load;  // The view is about to pass over entries without applying them.

  Result<std::unique_ptr<sqlite::ReadTransaction>> read();
  Result<ViewSums> sums(const sqlite::SumRange& range);
  Result<std::unique_ptr<Subscription>> follow(Revision from, std::function<void(const ChangeSet&)> listener);
  Result<void> copy_to(const std::string& path) { return replica_->copy_to(path); }

  const State& state() const { return state_; }
  std::uint64_t entry() const { return state_.position.entry; }
  std::uint64_t applied_bytes() const { return applied_bytes_; }  // Of all entries that this process has applied.
  bool ready() const { return ready_; }
  bool needs_load() const { return needs_load_; }
  // Returns true if the content stems from an earlier process, so that it may include entries that the log has lost.
  bool from_disk() const { return from_disk_; }
  // Returns the recently applied entries after `entry`. The oldest may be missing.
  std::vector<Entry> recent_entries(std::uint64_t entry) const;

  // Applies those of the consecutive `entries` that continue the view, which may be none. They must have passed the
  // check of the trim point on this node or a peer. Fails with ErrorCode::conflict if they belong to another history.
  io::Task<Result<void>> apply(std::vector<Entry> entries);
  // Replaces the content with a checkpoint, or with the state before the first entry if `checkpoint` has no name.
  io::Task<Result<void>> load(CheckpointRef checkpoint);
  void set_ready();
  void invalidate();  // Discards the content at the next load(), which becomes necessary.

 private:
  io::Task<Result<void>> replace_content(CheckpointRef checkpoint);
  void remember(std::vector<Entry> entries);
  void suspend_reads();
  void report();

  const StoreOptions& options_;
  Health& health_;
  Checkpoints& checkpoints_;
  const std::unique_ptr<sqlite::Replica> replica_;
  const std::shared_ptr<Feed> feed_ = std::make_shared<Feed>(default_history, default_history_bytes);
  FeedThread thread_;
  LostChanges lost_changes_;
  io::Semaphore writing_{"writes to the view", 1};
  State state_;
  std::deque<Entry> recent_;
  std::size_t recent_bytes_ = 0;
  std::uint64_t applied_bytes_ = 0;
  std::uint64_t content_epoch_ = 0;  // Of the records in the file, including those of an unfinished load.
  bool needs_load_ = false;
  bool must_discard_ = false;
  bool from_disk_ = false;
  std::atomic<bool> ready_ = false;
  std::atomic<std::uint64_t> suspensions_ = 0;
};

}  // namespace hansa::meta::log
