#include "store/blob/fetch/partial_blob.h"

#include <algorithm>

namespace hansa::blob {

Error PartialBlob::failure() const {
  if (wrong_) return make_error(ErrorCode::invalid, Subject::digest, "the fetched blob data does not match the digest");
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
  if (verified_) return size_;
  return limit == Limit::written ? written_ : std::min(written_, size_ - std::min(size_, withheld_tail));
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
  const std::uint64_t end = offset + std::min(length, partial_->size() - offset);
  HANSA_CO_TRY(const std::uint64_t releasable, co_await partial_->wait_for_releasable(end - 1));
  if (releasable >= end) co_return {};
  co_return partial_->failure();
}

io::Task<Result<std::size_t>> PartialBlobReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= partial_->size()) co_return std::size_t{0};
  HANSA_CO_TRY(const std::uint64_t releasable, co_await partial_->wait_for_releasable(offset));
  if (releasable <= offset) co_return partial_->failure();
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), releasable - offset));
  HANSA_CO_TRY(const std::size_t got, co_await reader_->read(offset, out.first(count)));
  if (got == 0) {
    co_return make_error(ErrorCode::disconnected, Subject::blob,
                         "the staged file of this blob is truncated; try again");
  }
  co_return got;
}

}  // namespace hansa::blob
