#include "bucket/prefetcher.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "base/io/wakeup.h"
#include "bucket/read_plan.h"

namespace hansa::bucket {
namespace {

constexpr std::uint64_t min_read_ahead = blob::chunk_size;
constexpr std::uint64_t max_read_ahead = 64 * MiB;
constexpr std::uint64_t read_ahead_growth = 4;
// A reader that got no memory for parallel requests tries again after this many bytes.
constexpr std::uint64_t max_streamed_length = 16 * MiB;

std::uint64_t request_memory(Span span) {
  constexpr std::uint64_t connection_buffers = 512 * KiB;
  return span.length() + connection_buffers;
}

}  // namespace

// One span on its way into memory. One task writes it while the reader copies from it.
class Prefetcher::Request {
 public:
  Request(Span bytes, ResourceBudget::Handle reservation)
      : span(bytes), reservation_(std::move(reservation)), memory_(make_memory(bytes.length())) {}

  static io::Task<void> run(std::shared_ptr<Request> self, std::shared_ptr<Origin> origin) {
    const auto source = origin->open(self->span);
    for (Bytes rest(self->memory_.get(), self->span.length()); !rest.empty() && !self->abandoned;) {
      auto count = co_await source->read(rest);
      const MutexLock guard(self->mutex_);
      self->received_ += count.value_or(0);
      if (!count) self->error_ = std::move(count).error();
      self->progressed_.notify();
      if (self->error_) co_return;
      rest = rest.subspan(*count);
    }
  }

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) {
    const std::size_t at = offset - span.offset;
    const io::InPhase phase(co_await io::current_context(), io::Phase::bucket);
    HANSA_CO_RETURN_IF_ERROR(co_await progressed_.wait([this, at] {
      mutex_.assume_held();
      return received_ > at || error_;
    }));
    const MutexLock guard(mutex_);
    if (received_ <= at) co_return *error_;
    const std::size_t count = std::min(out.size(), received_ - at);
    std::copy_n(memory_.get() + at, count, out.begin());
    co_return count;
  }

  const Span span;
  std::atomic<bool> abandoned = false;

 private:
  const ResourceBudget::Handle reservation_;
  const Memory memory_;
  Mutex mutex_;
  std::size_t received_ HANSA_GUARDED_BY(mutex_) = 0;
  std::optional<Error> error_ HANSA_GUARDED_BY(mutex_);
  io::Condition progressed_{mutex_, "more bytes of a blob"};
};

Prefetcher::Prefetcher(Environment& environment, ResourceBudget& memory, std::shared_ptr<Origin> origin,
                       const std::vector<Span>& spans)
    : StreamingReader(origin->object().size), environment_(environment), memory_(memory), origin_(std::move(origin)) {
  plan(spans);
  request_more();
}

Prefetcher::~Prefetcher() {
  while (!requested_.empty()) drop_first_request();
}

void Prefetcher::plan(const std::vector<Span>& spans) {
  const std::vector<Span> requests = plan_requests(spans, size());
  planned_.assign(requests.begin(), requests.end());
}

void Prefetcher::request_more() {
  while (!planned_.empty() && requested_memory_ + request_memory(planned_.front()) <= max_prefetch_memory_per_reader) {
    auto reservation = memory_.reserve(request_memory(planned_.front()));
    if (!reservation) return;
    requested_.push_back(std::make_shared<Request>(planned_.front(), *std::move(reservation)));
    requested_memory_ += request_memory(planned_.front());
    planned_.pop_front();
    environment_.spawn("prefetch a part of a blob", Request::run(requested_.back(), origin_));
  }
}

void Prefetcher::drop_first_request() {
  requested_.front()->abandoned = true;
  requested_memory_ -= request_memory(requested_.front()->span);
  requested_.pop_front();
}

// Afterwards, the first span that is left contains `offset`.
void Prefetcher::skip_to(std::uint64_t offset) {
  if (streamed_.contains(offset)) return;
  streamed_ = {};
  stream_.reset();
  while (!requested_.empty() && !requested_.front()->span.contains(offset)) drop_first_request();
  if (!requested_.empty()) return;
  while (!planned_.empty() && !planned_.front().contains(offset)) planned_.pop_front();
  if (!planned_.empty()) return;
  read_ahead_ = std::clamp(offset == position_ ? read_ahead_ * read_ahead_growth : 0, min_read_ahead, max_read_ahead);
  plan({{.offset = offset, .end = offset + read_ahead_}});
}

io::Task<Result<std::size_t>> Prefetcher::read(std::uint64_t offset, Bytes out) {
  if (offset >= size() || out.empty()) co_return std::size_t{0};
  skip_to(offset);
  request_more();
  if (stream_ == nullptr && requested_.empty()) {
    streamed_ = {.offset = offset, .end = offset};
    do {
      streamed_.end = planned_.front().end;
      planned_.pop_front();
    } while (!planned_.empty() && planned_.front().offset == streamed_.end && streamed_.length() < max_streamed_length);
    stream_ = origin_->open(streamed_);
  }
  auto next = stream_ != nullptr ? stream(offset, out) : requested_.front()->read(offset, out);
  HANSA_CO_TRY(const std::size_t count, co_await std::move(next));
  position_ = offset + count;
  co_return count;
}

io::Task<Result<std::size_t>> Prefetcher::stream(std::uint64_t offset, Bytes out) {
  while (true) {
    // The bytes between two spans that share this request are read and dropped.
    const std::uint64_t gap = offset - streamed_.offset;
    const Bytes into = gap > 0 && gap < out.size() ? out.first(gap) : out;
    HANSA_CO_TRY(const std::size_t count, co_await stream_->read(into));
    streamed_.offset += count;
    if (gap == 0) co_return count;
  }
}

}  // namespace hansa::bucket
