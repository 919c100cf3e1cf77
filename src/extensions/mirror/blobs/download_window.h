// DownloadWindow keeps the latest bytes of a download that has no local file, so that clients can share the download.
// The bytes are unverified. A follower that falls behind the window must continue from another source.
//
// Thread safety: thread-safe, with one writer.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/wakeup.h"

namespace hansa::mirror {

inline constexpr std::size_t download_window_size = 4 * MiB;
// The download waits this long for its followers to read half of the window.
inline constexpr io::Duration max_follower_wait = std::chrono::seconds(1);
// A follower waits this long for the download, which may itself be waiting for the bucket.
inline constexpr io::Duration max_window_wait = std::chrono::seconds(3);

class DownloadWindow : public std::enable_shared_from_this<DownloadWindow> {
 public:
  // Adds the bytes at `offset`, and ignores those that were added before. Fails only with ErrorCode::cancelled.
  // REQUIRES: `data` leaves no gap, and is at most half of the window.
  io::Task<Result<void>> write(std::uint64_t offset, ConstBytes data);
  void close();  // No more bytes follow.

  // Returns the blob from its start. The source ends early once the window cannot supply the next byte in time.
  std::shared_ptr<io::ByteSource> follow();

 private:
  class Follower;
  std::uint64_t end() const HANSA_REQUIRES(mutex_) { return start_ + bytes_.size(); }

  Mutex mutex_;
  std::vector<std::byte> bytes_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t start_ HANSA_GUARDED_BY(mutex_) = 0;             // The offset of bytes_ in the blob.
  std::list<std::uint64_t> positions_ HANSA_GUARDED_BY(mutex_);  // Of the followers.
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
  io::Condition changed_{mutex_, "a shared download"};
};

}  // namespace hansa::mirror
