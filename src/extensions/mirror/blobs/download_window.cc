#include "extensions/mirror/blobs/download_window.h"

#include <algorithm>
#include <utility>

namespace hansa::mirror {

class DownloadWindow::Follower final : public io::ByteSource {
 public:
  explicit Follower(std::shared_ptr<DownloadWindow> window) : owner_(std::move(window)), window_(*owner_) {
    const MutexLock guard(window_.mutex_);
    position_ = window_.positions_.insert(window_.positions_.end(), 0);
  }
  ~Follower() override {
    const MutexLock guard(window_.mutex_);
    window_.positions_.erase(position_);
    window_.changed_.notify();
  }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    const auto has_answer = [this] {
      window_.mutex_.assume_held();
      return window_.closed_ || *position_ < window_.end();
    };
    HANSA_CO_RETURN_IF_ERROR(co_await window_.changed_.wait(has_answer, max_window_wait));
    const MutexLock guard(window_.mutex_);
    if (*position_ < window_.start_) co_return std::size_t{0};
    const auto rest = ConstBytes(window_.bytes_).subspan(static_cast<std::size_t>(*position_ - window_.start_));
    const std::size_t count = std::min(out.size(), rest.size());
    std::ranges::copy(rest.first(count), out.begin());
    *position_ += count;
    window_.changed_.notify();
    co_return count;
  }

 private:
  const std::shared_ptr<DownloadWindow> owner_;
  DownloadWindow& window_;
  std::list<std::uint64_t>::iterator position_;
};

std::shared_ptr<io::ByteSource> DownloadWindow::follow() {
  return std::make_shared<Follower>(shared_from_this());
}

io::Task<Result<void>> DownloadWindow::write(std::uint64_t offset, ConstBytes data) {
  static constexpr std::size_t half = download_window_size / 2;
  const auto may_advance = [this, size = data.size()] {
    mutex_.assume_held();
    if (bytes_.size() + size <= download_window_size) return true;
    // The download begins with the pull of the manifest, shortly before the first client asks for the blob.
    if (start_ == 0 && positions_.empty()) return false;
    return std::ranges::none_of(positions_,
                                [start = start_](std::uint64_t at) { return at >= start && at < start + half; });
  };
  HANSA_CO_RETURN_IF_ERROR(co_await changed_.wait(may_advance, max_follower_wait));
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

}  // namespace hansa::mirror
