#include "store/blob/fetch/partial_blob.h"

#include <algorithm>

#include "store/blob/fetch/resuming_body.h"

namespace hansa::blob {
namespace {

// Reads the first `size` bytes of a staged file.
class WrittenBytes final : public io::ByteSource {
 public:
  WrittenBytes(std::shared_ptr<StagedReader> file, std::uint64_t size) : file_(std::move(file)), size_(size) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    out = out.first(static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), size_ - offset_)));
    HANSA_CO_TRY(const std::size_t count, co_await file_->read(offset_, out));
    offset_ += count;
    co_return count;
  }

 private:
  const std::shared_ptr<StagedReader> file_;
  const std::uint64_t size_;
  std::uint64_t offset_ = 0;
};

Error not_in_staged_file() {
  return make_error(ErrorCode::range, Subject::blob, "the disk of this node has failed while the blob arrived");
}

}  // namespace

Error PartialBlob::failure() const {
  if (wrong_) return digest_mismatch();
  return make_error(ErrorCode::disconnected, Subject::blob, "the fetch of this blob was interrupted; try again");
}

void PartialBlob::advance(std::uint64_t written) {
  const MutexLock guard(mutex_);
  written_ = std::max(written_, written);
  advanced_.notify();
}

void PartialBlob::end(bool verified) {
  const MutexLock guard(mutex_);
  ended_ = true;
  verified_ = verified_ || verified;
  advanced_.notify();
}

std::uint64_t PartialBlob::written() const {
  const MutexLock guard(mutex_);
  return written_;
}

bool PartialBlob::is_verified() const {
  const MutexLock guard(mutex_);
  return verified_;
}

std::uint64_t PartialBlob::available(Limit limit) const {
  return limit == Limit::written && !verified_ ? written_ : releasable_bytes(size_, written_, verified_);
}

io::Task<Result<std::uint64_t>> PartialBlob::wait_for_written(std::uint64_t offset) {
  return wait_beyond(offset, Limit::written);
}

io::Task<Result<std::uint64_t>> PartialBlob::wait_for_releasable(std::uint64_t offset) {
  return wait_beyond(offset, Limit::releasable);
}

io::Task<Result<std::uint64_t>> PartialBlob::wait_beyond(std::uint64_t offset, Limit limit) {
  const io::InPhase phase(co_await io::current_context(), phase_);
  const auto has_arrived = [this, offset, limit] {
    mutex_.assume_held();
    return available(limit) > offset || ended_;
  };
  while (true) {
    {
      const MutexLock guard(mutex_);
      if (has_arrived()) co_return available(limit);
    }
    HANSA_CO_RETURN_IF_ERROR(co_await advanced_.wait(has_arrived));
  }
}

io::Task<Result<void>> PartialBlobReader::verify(std::uint64_t offset, std::uint64_t length) {
  if (length == 0 || offset >= partial_->size()) co_return {};
  if (!file_) co_return not_in_staged_file();
  const std::uint64_t end = offset + std::min(length, partial_->size() - offset);
  HANSA_CO_TRY(const std::uint64_t releasable, co_await partial_->wait_for_releasable(end - 1));
  if (releasable < end) co_return continuation_ && partial_->is_unstored() ? not_in_staged_file() : partial_->failure();
  released_ = std::max(released_, end);
  co_return {};
}

io::Task<Result<std::size_t>> PartialBlobReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= partial_->size() || out.empty()) co_return std::size_t{0};
  if (file_) {
    auto count = co_await read_file(offset, out);
    if (count || !continuation_ || count.error().code == ErrorCode::cancelled || partial_->is_wrong()) co_return count;
    if (!partial_->is_unstored() && count.error().code != ErrorCode::io) co_return count;
    // A discarded file is still open, so its bytes can be hashed again.
    BodyStart start{.body = std::make_shared<WrittenBytes>(std::move(file_), partial_->written()),
                    .size = partial_->size(),
                    .sent = partial_->is_verified() ? 0 : released_};
    rest_ = co_await continuation_(std::move(start));
  }
  if (!rest_) co_return rest_.error();
  co_return co_await (*rest_)->read(offset, out);
}

io::Task<Result<std::size_t>> PartialBlobReader::read_file(std::uint64_t offset, Bytes out) {
  HANSA_CO_TRY(const std::uint64_t releasable, co_await partial_->wait_for_releasable(offset));
  if (releasable <= offset) co_return partial_->failure();
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), releasable - offset));
  HANSA_CO_TRY(const std::size_t got, co_await file_->read(offset, out.first(count)));
  if (got == 0) {
    co_return make_error(ErrorCode::disconnected, Subject::blob,
                         "the staged file of this blob is truncated; try again");
  }
  released_ = std::max(released_, offset + got);
  co_return got;
}

}  // namespace hansa::blob
