#include "cluster/replication/pipe.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace hansa::cluster {

io::Task<bool> Pipe::write(ConstBytes bytes) {
  while (buffered_ >= capacity_ && !closed_) {
    if (!co_await writer_.wait()) co_return false;
  }
  if (closed_) co_return false;
  if (!bytes.empty()) {
    pieces_.emplace_back(bytes.begin(), bytes.end());
    buffered_ += bytes.size();
    reader_.notify();
  }
  co_return true;
}

void Pipe::end() {
  ended_ = true;
  reader_.notify();
}

void Pipe::close() {
  closed_ = true;
  pieces_.clear();
  buffered_ = 0;
  at_ = 0;
  writer_.notify();
  reader_.notify();
}

io::Task<Result<std::size_t>> Pipe::read(Bytes out) {
  while (buffered_ == 0 && !ended_ && !closed_) {
    if (!co_await reader_.wait()) co_return make_error(ErrorCode::cancelled, "cancelled while reading from a pipe");
  }
  if (closed_) co_return make_error(ErrorCode::disconnected, "the pipe is closed");
  std::size_t copied = 0;
  while (copied < out.size() && buffered_ > 0) {
    auto& piece = pieces_.front();
    const std::size_t count = std::min(out.size() - copied, piece.size() - at_);
    std::copy_n(piece.begin() + static_cast<std::ptrdiff_t>(at_), count,
                out.begin() + static_cast<std::ptrdiff_t>(copied));
    copied += count;
    at_ += count;
    buffered_ -= count;
    if (at_ == piece.size()) {
      pieces_.pop_front();
      at_ = 0;
    }
  }
  taken_ += copied;
  writer_.notify();
  co_return copied;
}

// ---- Follower ---------------------------------------------------------------------------------------------------

Follower::Follower(blob::BlobStore& blobs, std::string file, std::uint64_t from, std::uint64_t have,
                   std::uint64_t min_lag)
    : blobs_(blobs),
      file_(std::move(file)),
      from_(from),
      at_(from),
      have_(have),
      min_lag_(min_lag),
      extra_lag_(have - from),
      partial_(file_, std::numeric_limits<std::uint64_t>::max()) {
  partial_.advance(have);
}

io::Task<bool> Follower::write(ConstBytes bytes) {
  have_ += bytes.size();
  partial_.advance(have_);
  extra_lag_ -= std::min<std::uint64_t>(extra_lag_, bytes.size());
  // The writer may be the one that starts the reader, so it waits only for a reader that has begun.
  while (reader_ && !closed_ && have_ - at_ > min_lag_ + extra_lag_) {
    if (!co_await writer_.wait()) co_return false;
  }
  co_return !closed_;
}

void Follower::end() {
  ended_ = true;
  partial_.end();
}

void Follower::close() {
  closed_ = true;
  partial_.end();
  writer_.notify();
}

io::Task<Result<std::size_t>> Follower::read(Bytes out) {
  HANSA_CO_TRY(const std::uint64_t have, co_await partial_.wait_for_written(at_));
  if (closed_) co_return make_error(ErrorCode::disconnected, "the relay of this upload is closed");
  if (have <= at_) co_return std::size_t{0};
  if (!reader_) {
    HANSA_CO_TRY(reader_, co_await blobs_.read_staged(file_));
  }
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), have - at_));
  HANSA_CO_TRY(const std::size_t got, co_await reader_->read(at_, out.first(count)));
  if (got == 0) co_return make_error(ErrorCode::disconnected, "the staged file of this upload is truncated");
  at_ += got;
  writer_.notify();
  co_return got;
}

}  // namespace hansa::cluster
