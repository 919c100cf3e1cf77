#include "store/blob/chain/download_window.h"

#include <algorithm>
#include <utility>

namespace hansa::chain {

class DownloadWindow::Follower final : public io::ByteSource {
 public:
  Follower(std::shared_ptr<DownloadWindow> window, std::uint64_t offset, std::optional<io::Duration> max_wait)
      : owner_(std::move(window)), window_(*owner_), max_wait_(max_wait) {
    const MutexLock guard(window_.mutex_);
    position_ = window_.positions_.insert(window_.positions_.end(), offset);
  }
  ~Follower() override {
    const MutexLock guard(window_.mutex_);
    window_.positions_.erase(position_);
    window_.changed_.notify();
  }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const bool may_continue, co_await await_bytes());
    if (!may_continue) co_return std::size_t{0};
    const MutexLock guard(window_.mutex_);
    if (*position_ < window_.start_ || *position_ > window_.end()) co_return std::size_t{0};
    const auto rest = ConstBytes(window_.bytes_).subspan(static_cast<std::size_t>(*position_ - window_.start_));
    const std::size_t count = std::min(out.size(), rest.size());
    std::ranges::copy(rest.first(count), out.begin());
    *position_ += count;
    window_.changed_.notify();
    co_return count;
  }

 private:
  io::Task<Result<bool>> await_bytes() {
    const auto has_answer = [this] {
      window_.mutex_.assume_held();
      return window_.closed_ || *position_ < window_.end();
    };
    while (true) {
      const io::Duration paused_before = window_.total_pause();
      HANSA_CO_TRY(const bool answered,
                   co_await window_.changed_.wait(has_answer, max_wait_.value_or(max_follower_wait)));
      const io::MonotonicTime now = window_.clock_.monotonic();
      pause_budget_ += (now - std::exchange(checked_at_, now)) / 2 - (window_.total_pause() - paused_before);
      pause_budget_ = std::min(pause_budget_, max_pause_for_follower);
      if (pause_budget_ < io::Duration::zero()) co_return false;
      if (answered || max_wait_) co_return answered;
    }
  }

  const std::shared_ptr<DownloadWindow> owner_;
  DownloadWindow& window_;
  const std::optional<io::Duration> max_wait_;
  io::Duration pause_budget_ = max_pause_for_follower;
  io::MonotonicTime checked_at_ = window_.clock_.monotonic();
  std::list<std::uint64_t>::iterator position_;
};

void DownloadWindow::set_paused(bool paused) {
  if (!options_.has_own_client) return;
  const io::MonotonicTime now = clock_.monotonic();
  const MutexLock guard(mutex_);
  if (paused_since_) paused_for_ += now - *paused_since_;
  paused_since_ = paused ? std::optional(now) : std::nullopt;
}

io::Duration DownloadWindow::total_pause() const {
  const MutexLock guard(mutex_);
  return paused_for_ + (paused_since_ ? clock_.monotonic() - *paused_since_ : io::Duration::zero());
}

std::uint64_t DownloadWindow::first() const {
  const MutexLock guard(mutex_);
  return start_;
}

std::shared_ptr<io::ByteSource> DownloadWindow::follow(std::uint64_t offset, std::optional<io::Duration> max_wait) {
  return std::make_shared<Follower>(shared_from_this(), offset, max_wait);
}

io::Task<Result<void>> DownloadWindow::write(std::uint64_t offset, ConstBytes data) {
  static constexpr std::size_t half = download_window_size / 2;
  const auto may_advance = [this, size = data.size()] {
    mutex_.assume_held();
    if (bytes_.size() + size <= download_window_size) return true;
    // The first follower usually arrives shortly after the download has begun, and needs the first byte.
    if (start_ == 0 && positions_.empty()) return false;
    return std::ranges::none_of(positions_,
                                [start = start_](std::uint64_t at) { return at >= start && at < start + half; });
  };
  const io::MonotonicTime now = clock_.monotonic();
  io::Duration limit = max_follower_wait;
  if (options_.has_own_client) limit = std::min(limit, 2 * max_follower_wait + (now - began_) / 4 - waited_);
  bool must_wait = false;
  {
    const MutexLock guard(mutex_);
    if (start_ == 0 && positions_.empty()) limit = std::min(limit, options_.first_follower_wait);
    must_wait = limit > io::Duration::zero() && !may_advance();
  }
  if (must_wait) {
    HANSA_CO_RETURN_IF_ERROR(co_await changed_.wait(may_advance, limit));
    waited_ += clock_.monotonic() - now;
  }
  const MutexLock guard(mutex_);
  data = data.subspan(static_cast<std::size_t>(std::min<std::uint64_t>(end() - offset, data.size())));
  if (bytes_.size() + data.size() > download_window_size) {
    bytes_.erase(bytes_.begin(), bytes_.begin() + half);
    start_ += half;
  }
  bytes_.reserve(download_window_size);
  bytes_.insert(bytes_.end(), data.begin(), data.end());
  changed_.notify();
  co_return {};
}

void DownloadWindow::close() {
  const MutexLock guard(mutex_);
  closed_ = true;
  changed_.notify();
}

}  // namespace hansa::chain
