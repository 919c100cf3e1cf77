#include "store/blob/fetch/resuming_body.h"

#include "base/io/wait.h"

namespace hansa::blob {

io::Task<Result<std::uint64_t>> ResumingBody::connect(std::uint64_t offset) {
  offset_ = offset;
  body_.reset();  // It may hold the last request that the origin allows at a time.
  while (true) {
    auto transfer = co_await origin_->open(status());
    if (transfer) {
      body_ = std::move(transfer->body);
      co_return size_ = transfer->size;
    }
    HANSA_CO_RETURN_IF_ERROR(co_await recover(std::move(transfer).error()));
  }
}

void ResumingBody::begin_with(BodyStart start) {
  start_ = std::move(start);
  size_ = start_.size.value_or(0);
}

io::Task<Result<std::size_t>> ResumingBody::read(Bytes out) {
  auto reading = start_.body ? read_start(out) : read_origin(out);
  auto count = co_await std::move(reading);
  if (count || !ended_by_wrong_bytes_) co_return count;
  co_return make_error(ErrorCode::invalid, Subject::digest, count.error().message);
}

io::Task<Result<std::size_t>> ResumingBody::read_start(Bytes out) {
  const auto count = co_await start_.body->read(out);
  offset_ += count.value_or(0);
  if (count ? *count > 0 : count.error().code == ErrorCode::cancelled) co_return count;
  if (offset_ < start_.sent) {
    co_return make_error(ErrorCode::disconnected, Subject::blob,
                         "the disk of this node has lost the bytes of the blob that were sent so far; try again");
  }
  start_.body.reset();
  HANSA_CO_RETURN_IF_ERROR(co_await connect(offset_));
  co_return co_await read_origin(out);
}

io::Task<Result<std::size_t>> ResumingBody::read_origin(Bytes out) {
  while (body_) {
    auto count = co_await io::with_deadline(stall_timeout_, body_->read(out));
    if (count && *count == 0 && offset_ < size_) {
      count = make_error(ErrorCode::disconnected, Subject::blob, "the transfer of the blob ended early");
    }
    if (count) {
      offset_ += *count;
      co_return count;
    }
    HANSA_CO_RETURN_IF_ERROR(co_await recover(std::move(count).error()));
    HANSA_CO_RETURN_IF_ERROR(co_await connect(offset_));
  }
  co_return std::size_t{0};
}

io::Task<Result<void>> ResumingBody::reject(Error mismatch) {
  offset_ = 0;
  return recover(std::move(mismatch));
}

io::Task<Result<void>> ResumingBody::recover(Error error) {
  if (error.code == ErrorCode::cancelled) co_return error;
  const bool is_wrong = error.code == ErrorCode::invalid;
  auto recovered = co_await origin_->recover(std::move(error), status());
  ended_by_wrong_bytes_ = is_wrong && !recovered;
  co_return recovered;
}

FetchStatus ResumingBody::status() const {
  return {.offset = offset_, .is_urgent = [] { return true; }};
}

}  // namespace hansa::blob
