// The part of Fill that reads from a distribution chain and forwards to it.
#include <algorithm>
#include <utility>

#include "bucket/fill.h"
#include "bucket/read_plan.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket {
namespace {

// The rate of a fill is known after this time.
constexpr io::Duration min_time_for_rate = std::chrono::milliseconds(250);
constexpr std::size_t min_segments_in_flight = 2;

// The bytes of another node. Unlike its body, this fails instead of ending early.
class ChainBody final : public io::ByteSource {
 public:
  ChainBody(chain::Receiver& receiver, std::shared_ptr<io::ByteSource> body)
      : receiver_(receiver), body_(std::move(body)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    const auto count = co_await receiver_.watch(body_->read(out));
    if (!count) co_return chain::as_peer_error(count.error());
    if (*count == 0) co_return make_error(ErrorCode::disconnected, "the transfer ended early");
    receiver_.group().count_received(*count, /*from_peer=*/true);
    co_return count;
  }

 private:
  chain::Receiver& receiver_;
  const std::shared_ptr<io::ByteSource> body_;
};

}  // namespace

// Reads the fill in order for the next node, without asking for segments out of turn.
class Fill::ForwardedBody final : public io::ByteSource {
 public:
  ForwardedBody(std::shared_ptr<Fill> fill, std::uint64_t offset) : fill_(std::move(fill)), offset_(offset) {}

  static io::Task<Result<std::shared_ptr<io::ByteSource>>> open(std::shared_ptr<Fill> fill, std::uint64_t offset) {
    if (fill == nullptr) co_return make_error(ErrorCode::not_found, Subject::blob, "the fill has ended");
    {
      const MutexLock guard(fill->mutex_);
      fill->forwards_ = true;
    }
    co_return std::make_shared<ForwardedBody>(std::move(fill), offset);
  }
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (offset_ >= fill_->size()) co_return std::size_t{0};
    HANSA_CO_TRY(const std::size_t count, co_await fill_->read_when_written(offset_, out));
    offset_ += count;
    co_return count;
  }

 private:
  const std::shared_ptr<Fill> fill_;
  std::uint64_t offset_;
};

void Fill::offer_to_chain() {
  receiver_->offer(size(), {.open = [fill = weak_from_this()](std::uint64_t offset) {
                     return ForwardedBody::open(fill.lock(), offset);
                   }});
}

// Returns true if one of the parallel streams should fetch the segment now. If the link is the limit, parallel segments
// all arrive at the end, and the next node of a chain could begin only then.
bool Fill::is_due_at_bucket(std::size_t index) const {
  if (segments_[index].preferred) return true;
  if (!leads_) return false;
  const std::size_t first = hashed_ / segment_size;
  if (!forwards_ || written_ == 0 || index < first + min_segments_in_flight) return true;
  const std::chrono::duration<double> elapsed = environment_.ports.clock.monotonic() - first_written_at_;
  const double in_flight = static_cast<double>(written_) * (max_time_in_flight_for_chain / elapsed);
  return elapsed < min_time_for_rate || static_cast<double>((index - first + 1) * segment_size) <= in_flight;
}

io::Task<void> Fill::follow_chain(const io::Semaphore::Permit& place) {
  const auto give_up = [this](std::size_t index) {
    const MutexLock guard(mutex_);
    release(index);
  };
  // The chain continues at the first gap, so the streams must first give up what they were reading as the head.
  const auto has_work = [this] {
    mutex_.assume_held();
    return !outcome_ && streams_in_order_ == 0 && next_in_order_ < segments_.size();
  };
  while (co_await progressed_.wait(has_work)) {
    std::optional<std::size_t> index;
    {
      const MutexLock guard(mutex_);
      index = claim_in_order();
    }
    if (!index) continue;
    const auto transfer = co_await receiver_->open(rest_of(*index).offset);
    if (!transfer) co_return co_await end(transfer.error());
    Result<void> done;
    if (*transfer) {
      ChainBody body(*receiver_, (*transfer)->body);
      done = co_await copy_from_chain(body, *index, place);
      // A connection can be reused only if its response was read to the end.
      std::byte extra{};
      if (done && rest_of(*index).end == size()) {
        static_cast<void>(co_await io::with_deadline(io::min_peer_wait, (*transfer)->body->read(Bytes(&extra, 1))));
      }
      if (!done) give_up(*index);
    } else {
      give_up(*index);
      done = (co_await receiver_->watch(lead_chain())).error();
    }
    if (!done && (blob::is_local_error(done.error().code) || !receiver_->recover(done.error()))) {
      co_return co_await end(std::move(done));
    }
  }
}

// Copies the segment `index`, which the caller has claimed, and the following ones that no other stream has begun.
// Leaves `index` at the last one that it has claimed.
io::Task<Result<void>> Fill::copy_from_chain(io::ByteSource& body, std::size_t& index,
                                             const io::Semaphore::Permit& place) {
  while (true) {
    HANSA_CO_RETURN_IF_ERROR(co_await fetch_segment(index, body, place, /*from_chain=*/true));
    const MutexLock guard(mutex_);
    if (index + 1 == segments_.size()) co_return {};
    Segment& next = segments_[index + 1];
    if (next.written > 0 || std::exchange(next.claimed, true)) co_return {};
    ++index;
  }
}

// Lets the parallel streams read from the bucket until it is cancelled, which is its only result.
io::Task<Result<std::size_t>> Fill::lead_chain() {
  {
    const MutexLock guard(mutex_);
    leads_ = true;
    progressed_.notify();
  }
  const auto cancelled = co_await progressed_.wait([] { return false; });
  const MutexLock guard(mutex_);
  leads_ = false;
  co_return cancelled.error();
}

}  // namespace hansa::bucket
