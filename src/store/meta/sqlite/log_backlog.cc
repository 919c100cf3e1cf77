#include "store/meta/sqlite/log_backlog.h"

#include <algorithm>

namespace hansa::meta::sqlite {
namespace {

constexpr std::size_t backlog_header_bytes = 32;  // The header of a WAL (SQLite's file format, section 4.1).
constexpr std::size_t backlog_piece_bytes = 64 * KiB;

template <class T>
bool lacks_space(const Result<T>& result) {
  return !result && result.error().code == ErrorCode::out_of_space;
}

}  // namespace

// The WAL as one connection sees it.
class LogBacklog::Handle final : public io::File {
 public:
  // `file` is null if the WAL could not be created.
  Handle(LogBacklog& log, std::unique_ptr<io::File> file) : log_(log), file_(std::move(file)) {}

  Result<std::size_t> read(std::uint64_t offset, Bytes out) override {
    if (log_.holding_) {
      const MutexLock guard(log_.mutex_);
      if (log_.holding_ && offset + out.size() > log_.begin_) {
        HANSA_RETURN_IF_ERROR(log_.hold_from(offset));
        const ConstBytes rest = ConstBytes(log_.bytes_).subspan(std::min(offset - log_.begin_, log_.bytes_.size()));
        const std::size_t count = std::min(rest.size(), out.size());
        std::copy_n(rest.begin(), count, out.begin());
        return count;
      }
    }
    HANSA_RETURN_IF_ERROR(attach());
    return file_->read(offset, out);
  }

  Result<void> write(std::uint64_t offset, ConstBytes data) override {
    auto written = catch_up();
    if (written) written = file_->write(offset, data);
    if (!lacks_space(written)) return written;
    const MutexLock guard(log_.mutex_);
    const std::uint64_t end = offset + data.size();
    if (end - (log_.holding_ ? std::min(log_.begin_, offset) : offset) > log_.limit_) return written;
    HANSA_RETURN_IF_ERROR(log_.hold_from(offset));
    log_.bytes_.resize(std::max(log_.bytes_.size(), end - log_.begin_));
    std::ranges::copy(data, Bytes(log_.bytes_).subspan(offset - log_.begin_).begin());
    log_.has_new_header_ = offset == 0 && data.size() == backlog_header_bytes;
    return {};
  }

  // SQLite syncs a new header only so that it reaches the disk before the frames, and drain() keeps that order.
  Result<void> sync() override {
    auto ready = catch_up();
    if (ready) return file_->sync();
    const MutexLock guard(log_.mutex_);
    return lacks_space(ready) && log_.has_new_header_ ? Result<void>() : ready;
  }

  Result<void> truncate(std::uint64_t length) override {
    HANSA_RETURN_IF_ERROR(catch_up());
    return file_->truncate(length);
  }

  Result<std::uint64_t> size() override {
    if (log_.holding_) {
      const MutexLock guard(log_.mutex_);
      if (log_.holding_) return log_.begin_ + log_.bytes_.size();
    }
    HANSA_RETURN_IF_ERROR(attach());
    return file_->size();
  }

  Result<std::uint64_t> links() override {
    HANSA_RETURN_IF_ERROR(attach());
    return file_->links();
  }
  void start_writeback(std::uint64_t, std::uint64_t) override {}
  int descriptor() const override { return -1; }

 private:
  Result<void> attach() {
    if (file_) return {};
    HANSA_TRY(file_, log_.disk_.open(log_.path_, io::OpenMode::write));
    return {};
  }

  // Succeeds if the file has all of the WAL.
  Result<void> catch_up() {
    if (log_.holding_) {
      const MutexLock guard(log_.mutex_);
      HANSA_RETURN_IF_ERROR(log_.drain());
    }
    return attach();
  }

  LogBacklog& log_;
  std::unique_ptr<io::File> file_;
};

Result<std::unique_ptr<io::File>> LogBacklog::open(io::OpenMode mode) {
  const MutexLock guard(mutex_);
  auto file = disk_.open(path_, mode);
  if (file) return std::make_unique<Handle>(*this, *std::move(file));
  if (!lacks_space(file)) return file;
  if (auto existing = disk_.open(path_, io::OpenMode::write);
      existing || existing.error().code != ErrorCode::not_found) {
    return file;  // A WAL that may exist must not be taken for an empty one.
  }
  if (!holding_.exchange(true)) begin_ = 0;
  return std::make_unique<Handle>(*this, nullptr);
}

Result<void> LogBacklog::hold_all() {
  const MutexLock guard(mutex_);
  return hold_from(0);
}

void LogBacklog::forget() {
  const MutexLock guard(mutex_);
  bytes_ = std::vector<std::byte>();
  has_new_header_ = false;
  holding_ = false;
}

Result<void> LogBacklog::hold_from(std::uint64_t offset) {
  if (holding_ && offset >= begin_) return {};
  HANSA_TRY(const auto file, disk_.open(path_, io::OpenMode::read));
  if (!holding_) {
    HANSA_TRY(begin_, file->size());
  }
  std::vector<std::byte> earlier(begin_ - std::min(begin_, offset));
  HANSA_RETURN_IF_ERROR(file->read(offset, earlier));
  bytes_.insert(bytes_.begin(), earlier.begin(), earlier.end());
  begin_ -= earlier.size();
  holding_ = true;
  return {};
}

Result<void> LogBacklog::drain() {
  if (!holding_) return {};
  HANSA_TRY(const auto file, disk_.open(path_, io::OpenMode::create));
  Result<void> written;
  std::size_t done = 0;
  while (written && done < bytes_.size()) {
    const bool is_header = begin_ + done == 0;
    const std::size_t count = std::min(bytes_.size() - done, is_header ? backlog_header_bytes : backlog_piece_bytes);
    written = file->write(begin_ + done, ConstBytes(bytes_).subspan(done, count));
    if (written && is_header) written = file->sync();
    if (written && is_header)
      written = disk_.sync_directory(path_.substr(0, std::max<std::size_t>(path_.rfind('/'), 1)));
    if (written) done += count;
  }
  bytes_.erase(bytes_.begin(), bytes_.begin() + static_cast<std::ptrdiff_t>(done));
  begin_ += done;
  if (!written) return written;
  bytes_.shrink_to_fit();
  has_new_header_ = false;
  holding_ = false;
  return {};
}

}  // namespace hansa::meta::sqlite
