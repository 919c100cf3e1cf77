#include "store/blob/fetch/pass_through.h"

#include <algorithm>

#include "base/io/wait.h"
#include "store/blob/fetch/partial_blob.h"
#include "store/blob/fetch/resuming_body.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::blob {
namespace {

// Covers a stall and the attempts that follow it.
constexpr io::Duration pass_through_timeout = std::chrono::minutes(15);

class ReportingReader final : public BlobReader {
 public:
  ReportingReader(const oci::Digest& digest, std::uint64_t size, std::shared_ptr<ResumingBody> body,
                  ResourceBudget::Handle reservation)
      : body_(std::move(body)), reader_(digest, size, body_, pass_through_timeout, std::move(reservation)) {}

  std::uint64_t size() const override { return reader_.size(); }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }
  bool is_passing() const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    auto count = co_await reader_.read(offset, out);
    // The read fails even if the origin has another source, because the caller has received the wrong bytes.
    if (!count && count.error().code == ErrorCode::invalid) static_cast<void>(co_await body_->recover(count.error()));
    co_return count;
  }

 private:
  const std::shared_ptr<ResumingBody> body_;
  PassThroughReader reader_;
};

}  // namespace

std::uint64_t PassThroughReader::releasable() const {
  if (verified_) return size_;
  return std::min(start_ + buffer_.size(), size_ - std::min(size_, withheld_tail));
}

io::Task<Result<std::size_t>> PassThroughReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= size_ || out.empty()) co_return std::size_t{0};
  if (offset < start_) {
    co_return make_error(ErrorCode::unavailable, Subject::blob,
                         "cannot read backwards in a blob that is streamed because it cannot be stored locally");
  }
  while (releasable() <= offset) {
    HANSA_CO_RETURN_IF_ERROR(co_await read_more(offset));
  }
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), releasable() - offset));
  std::ranges::copy(ConstBytes(buffer_).subspan(static_cast<std::size_t>(offset - start_), count), out.begin());
  co_return count;
}

// Drops the buffered bytes before `offset` and reads the next piece from the origin.
io::Task<Result<void>> PassThroughReader::read_more(std::uint64_t offset) {
  const auto passed = static_cast<std::size_t>(std::min<std::uint64_t>(offset - start_, buffer_.size()));
  buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(passed));
  start_ += passed;
  const std::size_t had = buffer_.size();
  buffer_.resize(had + transfer_buffer_size);
  const auto got = co_await io::with_deadline(stall_timeout_, body_->read(Bytes(buffer_).subspan(had)));
  buffer_.resize(had + (got ? *got : 0));
  if (!got) co_return as_origin_error(got.error());
  if (*got == 0) co_return make_error(ErrorCode::disconnected, Subject::blob, "the transfer of the blob ended early");
  auto hash = [this, had] { hasher_.update(ConstBytes(buffer_).subspan(had)); };
  co_await io::blocking(io::Pool::disk, std::move(hash));
  const std::uint64_t have = start_ + buffer_.size();
  if (have < size_) co_return {};
  if (have > size_ || hasher_.digest() != digest_) {
    co_return make_error(ErrorCode::invalid, Subject::digest, "the fetched blob data does not match the digest");
  }
  verified_ = true;
  co_return {};
}

io::Task<Result<std::shared_ptr<BlobReader>>> pass_through(std::unique_ptr<BlobOrigin> origin, oci::Digest digest,
                                                           io::Duration stall_timeout,
                                                           ResourceBudget::Handle reservation) {
  const auto body = std::make_shared<ResumingBody>(std::move(origin), stall_timeout);
  HANSA_CO_TRY(const std::uint64_t size, co_await body->connect());
  co_return std::make_shared<ReportingReader>(digest, size, body, std::move(reservation));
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
  std::vector<std::byte> bytes(static_cast<std::size_t>(source->size()));
  for (std::size_t at = 0; at < bytes.size();) {
    HANSA_CO_TRY(const std::size_t got, co_await source->read(at, Bytes(bytes).subspan(at)));
    at += got;
  }
  co_return std::shared_ptr<BlobReader>(std::make_shared<MemoryReader>(std::move(bytes), std::move(memory)));
}

}  // namespace hansa::blob
