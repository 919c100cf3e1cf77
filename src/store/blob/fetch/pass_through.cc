#include "store/blob/fetch/pass_through.h"

#include <algorithm>

#include "base/io/wait.h"
#include "store/blob/fetch/transfer.h"
#include "store/blob/fetch/unverified.h"

namespace hansa::blob {
namespace {

class InOrderReader final : public BlobReader {
 public:
  InOrderReader(const oci::Digest& digest, std::shared_ptr<BlobReader> ranges) : ranges_(std::move(ranges)) {
    whole_.emplace(digest, ranges_->size(), std::make_shared<ReaderBody>(ranges_, 0), max_passing_read_time, nullptr);
  }

  std::uint64_t size() const override { return ranges_->size(); }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    if (offset != position_) whole_.reset();
    if (!whole_) co_return co_await ranges_->read(offset, out);
    std::size_t filled = 0;
    while (filled < out.size() && offset + filled < size()) {
      HANSA_CO_TRY(const std::size_t count, co_await whole_->read(offset + filled, out.subspan(filled)));
      filled += count;
    }
    position_ += filled;
    co_return filled;
  }

 private:
  const std::shared_ptr<BlobReader> ranges_;
  std::optional<PassThroughReader> whole_;
  std::uint64_t position_ = 0;
};

}  // namespace

std::shared_ptr<BlobReader> verify_in_order(const oci::Digest& digest, std::shared_ptr<BlobReader> ranges) {
  return std::make_shared<InOrderReader>(digest, std::move(ranges));
}

io::Task<Result<std::size_t>> PassThroughReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= size_ || out.empty()) co_return std::size_t{0};
  if (offset < start_ || offset >= end_) {
    co_return make_error(ErrorCode::unavailable, Subject::blob,
                         "cannot read out of order in a blob that is streamed because it cannot be stored locally");
  }
  const auto releasable = [this] { return releasable_bytes(end_, arrived_, verified_); };
  while (releasable() <= offset) {
    HANSA_CO_RETURN_IF_ERROR(co_await read_more(offset));
  }
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), releasable() - offset));
  std::ranges::copy(ConstBytes(buffer_).subspan(static_cast<std::size_t>(offset - start_), count), out.begin());
  co_return count;
}

io::Task<Result<void>> PassThroughReader::await_first_bytes() {
  while (!verified_ && releasable_bytes(size_, arrived_, false) == 0) {
    HANSA_CO_RETURN_IF_ERROR(co_await read_more(0));
  }
  co_return {};
}

// Drops the buffered bytes before `offset` and reads the next piece from the origin.
io::Task<Result<void>> PassThroughReader::read_more(std::uint64_t offset) {
  if (failure_) co_return *failure_;
  const auto passed = static_cast<std::size_t>(std::min<std::uint64_t>(offset - start_, buffer_.size()));
  buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(passed));
  start_ += passed;
  Result<void> received;
  if (arrived_ < size_) received = co_await receive();
  if (received && arrived_ >= size_) {
    verified_ = arrived_ == size_ && hasher_.digest() == digest_;
    if (!verified_) received = digest_mismatch();
    // The read fails even if the origin has another source, because the caller has received the wrong bytes.
    if (!verified_ && source_) {
      const auto rejected = co_await source_->reject(digest_mismatch());
      if (!rejected) received = make_error(ErrorCode::invalid, Subject::digest, rejected.error().message);
    }
  }
  if (!received) failure_ = received.error();
  co_return received;
}

io::Task<Result<void>> PassThroughReader::receive() {
  const std::size_t had = buffer_.size();
  // The further byte reveals a body that is too long.
  buffer_.resize(had + static_cast<std::size_t>(std::min<std::uint64_t>(transfer_buffer_size - 1, size_ - arrived_)) +
                 1);
  const auto got = co_await io::with_deadline(stall_timeout_, body_->read(Bytes(buffer_).subspan(had)));
  buffer_.resize(had + got.value_or(0));
  if (!got) co_return as_origin_error(got.error());
  if (*got == 0) co_return make_error(ErrorCode::disconnected, Subject::blob, "the transfer of the blob ended early");
  auto hash = [this, had] { hasher_.update(ConstBytes(buffer_).subspan(had)); };
  co_await io::blocking(io::Pool::disk, std::move(hash));
  arrived_ += *got;
  buffer_.resize(static_cast<std::size_t>(std::min<std::uint64_t>(buffer_.size(), end_ - start_)));
  co_return {};
}

io::Task<Result<std::shared_ptr<BlobReader>>> pass_through(std::unique_ptr<BlobOrigin> origin, oci::Digest digest,
                                                           io::Duration stall_timeout,
                                                           ResourceBudget::Handle reservation) {
  const auto body = std::make_shared<ResumingBody>(std::move(origin), stall_timeout);
  HANSA_CO_TRY(const std::uint64_t size, co_await body->connect());
  const auto reader =
      std::make_shared<PassThroughReader>(digest, size, body, max_passing_read_time, std::move(reservation));
  reader->report_to(body);
  co_return std::shared_ptr<BlobReader>(reader);
}

io::Task<Result<std::size_t>> MemoryReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= bytes_.size()) co_return std::size_t{0};
  const auto rest = ConstBytes(bytes_).subspan(static_cast<std::size_t>(offset));
  const std::size_t count = std::min(out.size(), rest.size());
  std::ranges::copy(rest.first(count), out.begin());
  co_return count;
}

io::Task<Result<std::shared_ptr<BlobReader>>> read_whole(std::shared_ptr<PassThroughReader> source,
                                                         ResourceBudget::Handle memory) {
  HANSA_CO_RETURN_IF_ERROR(co_await source->await_first_bytes());
  std::vector<std::byte> bytes(static_cast<std::size_t>(source->size()));
  for (std::size_t at = 0; at < bytes.size();) {
    HANSA_CO_TRY(const std::size_t got, co_await source->read(at, Bytes(bytes).subspan(at)));
    at += got;
  }
  co_return std::shared_ptr<BlobReader>(std::make_shared<MemoryReader>(std::move(bytes), std::move(memory)));
}

}  // namespace hansa::blob
