// WriteSpace checks the writes of a blob store against its Headroom, and asks for space before a write would fail.
//
// Thread safety: thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/io/wait.h"
#include "store/blob/disk/disk_store.h"
#include "store/blob/disk/headroom.h"

namespace hansa::blob::disk {

inline constexpr std::uint64_t write_margin = 16 * MiB;  // Covers the writes that run at the same time.
inline constexpr io::Duration max_space_wait = std::chrono::seconds(30);
// A client is waiting for the first byte of a fetch, and can get the blob without the disk.
inline constexpr io::Duration max_fetch_space_wait = std::chrono::seconds(1);

class WriteSpace {
 public:
  WriteSpace(Headroom headroom, RequestSpace request) : headroom_(std::move(headroom)), request_(std::move(request)) {}

  // Fails like Headroom::check(). Blocks.
  Result<void> check_write() {
    tight_ = !headroom_.check(write_margin);
    return tight_ ? headroom_.check() : Result<void>();
  }
  // Returns true if the latest write found less than write_margin. The next one should then await request_margin().
  bool is_tight() const { return tight_ && request_; }
  io::Task<void> request_margin() const { return request_(write_margin, max_space_wait); }

  // Fails like Headroom::check() if `more` bytes still do not fit after a request that waits up to `limit`.
  io::Task<Result<void>> require(std::uint64_t more, io::Duration limit) const {
    auto check = [this, more] { return headroom_.check(more); };
    auto fits = co_await io::blocking(io::Pool::disk, check);
    if (fits || !request_) co_return fits;
    co_await request_(more, limit);
    co_return co_await io::blocking(io::Pool::disk, check);
  }

 private:
  const Headroom headroom_;
  const RequestSpace request_;
  std::atomic<bool> tight_ = false;
};

}  // namespace hansa::blob::disk
