// ResumingBody joins the transfers of an origin into one stream of unverified bytes. It fails with the errors of
// BlobOrigin::recover().
//
// Thread safety: as for BlobOrigin.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "base/io/wait.h"
#include "store/blob/fetch/origin.h"

namespace hansa::blob {

class ResumingBody final : public io::ByteSource {
 public:
  // A transfer fails if no byte arrives for `stall_timeout`.
  ResumingBody(std::unique_ptr<BlobOrigin> origin, io::Duration stall_timeout)
      : origin_(std::move(origin)), stall_timeout_(stall_timeout) {}

  // Makes read() continue at `offset`, and returns the size of the blob. Call it before the first read().
  io::Task<Result<std::uint64_t>> connect(std::uint64_t offset = 0) {
    offset_ = offset;
    body_.reset();  // It may hold the last request that the origin allows at a time.
    while (true) {
      auto transfer = co_await origin_->open(status());
      if (transfer) {
        body_ = std::move(transfer->body);
        co_return transfer->size;
      }
      HANSA_CO_RETURN_IF_ERROR(co_await recover(std::move(transfer).error()));
    }
  }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    while (body_) {
      auto count = co_await io::with_deadline(stall_timeout_, body_->read(out));
      if (count) {
        offset_ += *count;
        co_return count;
      }
      HANSA_CO_RETURN_IF_ERROR(co_await recover(std::move(count).error()));
      HANSA_CO_RETURN_IF_ERROR(co_await connect(offset_));
    }
    co_return std::size_t{0};
  }

  io::Task<Result<void>> recover(Error error) { return origin_->recover(std::move(error), status()); }

 private:
  FetchStatus status() const { return {.offset = offset_, .is_urgent = nullptr}; }

  const std::unique_ptr<BlobOrigin> origin_;
  const io::Duration stall_timeout_;
  std::shared_ptr<io::ByteSource> body_;
  std::uint64_t offset_ = 0;
};

}  // namespace hansa::blob
