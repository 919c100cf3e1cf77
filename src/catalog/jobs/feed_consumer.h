// FeedConsumer queues the keys that change in the metadata store, for a job that keeps data derived from them. The job
// reads the current value of each key itself, so processing a key twice does no harm. It stores the cursor of each
// batch with its own data, and passes it to start() after a restart.
//
// If the changes since the cursor are unknown, the consumer asks for a rescan: the job must then compare all its data
// with the store. That happens without a cursor, when the feed's history no longer reaches the cursor, after the store
// was restored or reloaded, and when the queue overflows. A slow job therefore never delays the store.
//
// Thread safety: has_processed() may be called from any thread. One task at a time may call the other methods. Only
// start() uses the store, so the consumer may outlive it and report its last commits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "store/meta/store.h"

namespace hansa::jobs {

inline constexpr std::size_t default_max_queued_keys = 20'000;

// Identifies a commit. The operation id tells it from a commit that got the same revision after a restore.
struct FeedCursor {
  meta::Revision revision = 0;
  std::string operation;
  bool operator==(const FeedCursor&) const = default;
};

struct FeedBatch {
  bool rescan = false;
  std::vector<std::string> keys;  // Written or deleted keys. A key may occur more than once.
  FeedCursor cursor;              // Valid once the keys are processed and no rescan is unfinished.
  std::uint64_t sequence = 0;     // For acknowledge().
};

class FeedConsumer {
 public:
  // `wanted` selects the keys. It runs on a thread of the store and must be quick.
  using Wanted = std::function<bool(std::string_view key)>;
  FeedConsumer(meta::MetadataStore& store, Wanted wanted, std::size_t max_keys = default_max_queued_keys)
      : store_(store), wanted_(std::move(wanted)), max_keys_(max_keys) {}

  // Empties the queue and follows the changes after `stored`. Call it again after an error. Blocks for a short read.
  Result<void> start(const std::optional<FeedCursor>& stored);
  // Returns the oldest changes without removing them. It adds whole commits until it has `limit` keys.
  FeedBatch peek(std::size_t limit) const;
  void acknowledge(const FeedBatch& batch);
  // Waits until peek() has something to do, or for `limit`. Fails only with ErrorCode::cancelled.
  io::Task<Result<void>> wait(io::Duration limit);
  // Returns true if all changes up to the commit at `revision` have been acknowledged.
  bool has_processed(meta::Revision revision) const;

 private:
  struct Item {
    std::uint64_t sequence = 0;
    meta::Revision revision = 0;  // 0 for a rescan.
    std::vector<std::string> keys;
    FeedCursor cursor;
  };
  Result<void> follow(meta::Revision from, const FeedCursor& cursor, bool verify);
  void receive(const meta::ChangeSet& changes);
  void push(meta::Revision revision, std::vector<std::string> keys) HANSA_REQUIRES(mutex_);
  void request_rescan() HANSA_REQUIRES(mutex_);

  meta::MetadataStore& store_;
  const Wanted wanted_;
  const std::size_t max_keys_;
  mutable Mutex mutex_;
  std::deque<Item> queue_ HANSA_GUARDED_BY(mutex_);
  std::size_t queued_keys_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_sequence_ HANSA_GUARDED_BY(mutex_) = 0;
  meta::Revision received_ HANSA_GUARDED_BY(mutex_) = 0;
  FeedCursor newest_ HANSA_GUARDED_BY(mutex_);
  bool verify_next_ HANSA_GUARDED_BY(mutex_) = false;  // The next change set must be the commit of `newest_`.
  io::Condition queued_{mutex_, "changes"};
  // Declared last so that it is destroyed before the members that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

}  // namespace hansa::jobs
