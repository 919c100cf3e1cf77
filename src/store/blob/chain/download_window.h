// DownloadWindow keeps the latest bytes of a download that has no local file, so that clients and other nodes can share
// the download. The bytes are unverified. A follower that falls behind the window must continue from another source.
//
// Thread safety: thread-safe, with one writer.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/wakeup.h"
#include "base/resource_budget.h"

namespace hansa::chain {

inline constexpr std::size_t download_window_size = 4 * MiB;
inline constexpr std::size_t max_window_write = download_window_size / 2;
// The download waits this long for its followers to read half of the window.
inline constexpr io::Duration max_follower_wait = std::chrono::seconds(1);
// The most time that a follower may lose at once because the download waits for its own client.
inline constexpr io::Duration max_pause_for_follower = std::chrono::seconds(2);

class DownloadWindow : public std::enable_shared_from_this<DownloadWindow> {
 public:
  struct Options {
    // How long the download waits for its first follower before the first bytes leave the window.
    io::Duration first_follower_wait = max_follower_wait;
    // A client waits for the download itself, so slow followers may delay it by only a quarter.
    bool has_own_client = false;
    ResourceBudget::Handle place = nullptr;  // The window keeps it.
  };
  DownloadWindow(io::Clock& clock, Options options) : clock_(clock), options_(std::move(options)) {}

  // Adds the bytes at `offset`, and ignores those that were added before. Fails only with ErrorCode::cancelled.
  // REQUIRES: `data` leaves no gap, and has at most max_window_write bytes.
  io::Task<Result<void>> write(std::uint64_t offset, ConstBytes data);
  void close();  // No more bytes follow.

  // Says whether the download is waiting for its own client. A follower ends once it has spent more than half of its
  // recent time waiting for that, so that one slow client does not throttle the clients of other nodes.
  void set_paused(bool paused);

  std::uint64_t first() const;  // Returns the offset of the oldest byte that is left.
  // Returns the blob from `offset` on. The source ends early once the window cannot supply the next byte within
  // `max_wait`.
  std::shared_ptr<io::ByteSource> follow(std::uint64_t offset, std::optional<io::Duration> max_wait);

 private:
  class Follower;
  io::Duration total_pause() const;
  std::uint64_t end() const HANSA_REQUIRES(mutex_) { return start_ + bytes_.size(); }

  io::Clock& clock_;
  const Options options_;
  // Only the writer uses these two.
  const io::MonotonicTime began_ = clock_.monotonic();
  io::Duration waited_{};
  mutable Mutex mutex_;
  std::vector<std::byte> bytes_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t start_ HANSA_GUARDED_BY(mutex_) = 0;             // The offset of bytes_ in the blob.
  std::list<std::uint64_t> positions_ HANSA_GUARDED_BY(mutex_);  // Of the followers.
  std::optional<io::MonotonicTime> paused_since_ HANSA_GUARDED_BY(mutex_);
  io::Duration paused_for_ HANSA_GUARDED_BY(mutex_){};  // Before paused_since_.
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
  io::Condition changed_{mutex_, "a shared download"};
};

}  // namespace hansa::chain
