// Indexer runs the background tasks that keep the index up to date: it follows the feed of the metadata store, builds
// the index when it is new or has missed changes, and retries content that it could not read. All blocking work runs on
// a thread of its own.
//
// Thread safety: call run() and close() on one executor. The other methods are thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "base/io/scope.h"
#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "catalog/jobs/feed_consumer.h"
#include "extensions/search/content_loader.h"
#include "extensions/search/index_copy.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/report_indexer.h"
#include "extensions/search/service.h"

namespace hansa::search {

// How long a query waits for the index. It then gets what the index has.
inline constexpr io::Duration max_index_wait = std::chrono::seconds(3);
// Queries wait for a build only during this time from its start, which is enough for a small registry.
inline constexpr io::Duration max_awaited_build = std::chrono::seconds(3);
// The time limits for reading content from the blob plane. The first attempt is short, because later changes wait
// behind it.
inline constexpr io::Duration first_read_timeout = std::chrono::seconds(2);
inline constexpr io::Duration retry_read_timeout = std::chrono::seconds(60);

class Indexer {
 public:
  Indexer(const Ports& ports, Index& index, const Options& options);

  void run(io::TaskScope& scope);
  // Stores the cursor and closes the index. Call it after the scope was closed.
  io::Task<void> close();

  // Waits briefly for the index to reflect the commit at `revision`, and returns whether it does. Fails only with
  // ErrorCode::cancelled.
  io::Task<Result<bool>> await(meta::Revision revision) const;
  io::Task<Result<io::PeerResponse>> serve_copy(std::string arguments);  // See Service.
  Status status() const;
  std::uint64_t incomplete_manifests() const { return incomplete_; }

 private:
  enum class Phase : std::uint8_t { load_entries, pending_keys, compare, done };

  template <class Work>  // Result<T> work()
  io::Task<std::invoke_result_t<Work&>> on_thread(Work work);
  io::Task<void> follow_loop();
  io::Task<Result<void>> step();
  Result<void> ensure_open();
  void begin_build(std::string reason, bool compare);
  io::Task<Result<void>> build_step(std::optional<jobs::FeedCursor> cursor);
  io::Task<Result<void>> copy_from_peer();
  void finish_build();
  io::Task<Result<bool>> read_new_reports();
  io::Task<Result<void>> update(std::vector<std::string> keys, std::optional<jobs::FeedCursor> cursor);
  void set_failure(std::optional<std::string> message);
  io::Task<void> retry_loop();
  io::Task<Result<bool>> retry();

  const Ports ports_;
  Index& index_;
  meta::FeedThread thread_;
  IndexWriter writer_;
  ContentLoader loader_;
  CopySource copies_{ports_, index_};     // Used on `thread_`.
  std::optional<ReportIndexer> reports_;  // Only if scanning is on.
  jobs::FeedConsumer feed_;
  std::atomic<std::uint64_t> incomplete_ = 0;
  mutable io::Wakeup awaited_;  // A query waits for the index.

  // Only follow_loop() uses these, and then close().
  bool following_ = false;
  bool tried_copy_ = false;
  Phase phase_ = Phase::load_entries;
  std::size_t compared_ = 0;   // An index into compared_prefixes.
  std::string position_;       // Within the phase or the prefix.
  bool must_compare_ = false;  // The rows may differ from the catalog in ways that the feed will not report.

  mutable Mutex mutex_;
  Status status_ HANSA_GUARDED_BY(mutex_);  // Without the failure and the progress.
  std::optional<std::string> failure_ HANSA_GUARDED_BY(mutex_);
  io::MonotonicTime build_began_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::search
