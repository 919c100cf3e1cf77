#include "bucket/fill.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "bucket/checksums.h"
#include "bucket/read_plan.h"
#include "store/blob/crc32c.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket {
namespace {

// These waits end when other transfers do, which have their own time limits.
constexpr io::Duration fill_queue_timeout = std::chrono::hours(24);

}  // namespace

io::Task<Result<void>> FillQueues::take_free_space(std::uint64_t size) {
  const auto fits = [this, size] {
    mutex_.assume_held();
    return size <= blob::chunk_size || taken_ == 0 || taken_ + size <= capacity_;
  };
  while (true) {
    {
      const MutexLock guard(mutex_);
      if (fits()) {
        taken_ += size;
        co_return {};
      }
    }
    HANSA_CO_RETURN_IF_ERROR(co_await returned_.wait(fits));
  }
}

io::Task<void> FillQueues::take_space(std::uint64_t size) {
  if (co_await io::with_deadline(max_fill_space_wait, take_free_space(size))) co_return;
  const MutexLock guard(mutex_);
  taken_ += size;
}

void FillQueues::return_space(std::uint64_t size) {
  const MutexLock guard(mutex_);
  taken_ -= size;
  returned_.notify();
}

Fill::Fill(Environment& environment, blob::Cache& cache, std::shared_ptr<Origin> origin)
    : StreamingReader(origin->object().size),
      environment_(environment),
      cache_(cache),
      origin_(std::move(origin)),
      file_(cache),
      segments_((size() + segment_size - 1) / segment_size) {}

// ---- Reading ----------------------------------------------------------------------------------------------------

void Fill::prefer(const std::vector<Span>& spans) {
  const MutexLock guard(mutex_);
  for (const Span span : spans) {
    for (std::size_t index = span.offset / segment_size; index * segment_size < std::min(span.end, size()); ++index) {
      if (!std::exchange(segments_[index].preferred, true)) preferred_.push_back(index);
    }
  }
  progressed_.notify();
}

bool Fill::will_soon_reach(std::uint64_t offset) const {
  const MutexLock guard(mutex_);
  return offset <= hashed_ + blob::max_lead_over_transfer;
}

std::uint64_t Fill::available(std::uint64_t offset) const {
  const std::uint64_t written = segments_[offset / segment_size].written;
  return written - std::min(written, offset % segment_size);
}

io::Task<Result<std::size_t>> Fill::read(std::uint64_t offset, Bytes out) {
  if (offset >= size() || out.empty()) co_return std::size_t{0};
  {
    const MutexLock guard(mutex_);
    Segment& segment = segments_[offset / segment_size];
    // A request of its own would fetch bytes that the chain is about to deliver anyway.
    const bool comes_in_order = !segment.preferred && offset <= hashed_ + blob::max_lead_over_transfer;
    if (!outcome_ && !comes_in_order) segment.preferred = true;
    if (!outcome_ && !comes_in_order && !segment.claimed) {
      awaited_.push_back(offset / segment_size);
      progressed_.notify();
    }
  }
  co_return co_await read_when_written(offset, out);
}

io::Task<Result<void>> Fill::await_written(std::uint64_t offset) {
  const io::InPhase phase(co_await io::current_context(), io::Phase::bucket);
  co_return co_await progressed_.wait([this, offset] {
    mutex_.assume_held();
    return outcome_ || available(offset) > 0;
  });
}

io::Task<Result<std::size_t>> Fill::read_when_written(std::uint64_t offset, Bytes out) {
  HANSA_CO_RETURN_IF_ERROR(co_await await_written(offset));
  {
    const MutexLock guard(mutex_);
    if (outcome_) HANSA_CO_RETURN_IF_ERROR(*outcome_);
    out = out.first(std::min<std::uint64_t>(out.size(), available(offset)));
  }
  auto work = [this, offset, out] { return readable_->read(offset, out); };
  const auto count = co_await io::blocking(io::Pool::disk, std::move(work));
  if (count && *count == out.size()) co_return count;
  const Error error = make_error(ErrorCode::io, count ? "a file of the cache has shrunk" : count.error().message);
  cache_.pause(error);
  co_return error;
}

io::Task<Result<void>> Fill::await_hashed(std::uint64_t count) {
  const io::InPhase phase(co_await io::current_context(), io::Phase::bucket);
  co_return co_await progressed_.wait([this, count] {
    mutex_.assume_held();
    return outcome_ || hashed_ >= count;
  });
}

io::Task<Result<void>> Fill::await_end() {
  const io::InPhase phase(co_await io::current_context(), io::Phase::bucket);
  HANSA_CO_RETURN_IF_ERROR(co_await progressed_.wait([this] {
    mutex_.assume_held();
    return outcome_.has_value();
  }));
  const MutexLock guard(mutex_);
  co_return *outcome_;
}

// ---- Fetching ---------------------------------------------------------------------------------------------------

io::Task<void> Fill::run(FillQueues& queues, io::Semaphore& shared_streams) {
  const auto place = co_await queues.files.of(size()).take_in_turn();
  if (!place) co_return co_await end(place.error());
  co_await queues.take_space(size());
  io::TaskScope streams((co_await io::current_context()).executor());
  if (auto group = origin_->group()) {
    const blob::FetchKey key = key_of(origin_->object());
    receiver_ = chain::Receiver::begin(environment_.chains, {.key = key, .group = std::move(group), .size = size()});
    streams.spawn("follow the chain of a blob", follow_chain(*place));
  } else {
    const MutexLock guard(mutex_);
    leads_ = true;
  }
  for (std::size_t count = 0; count < max_streams_per_fill && count * segment_size < size(); ++count) {
    streams.spawn("fetch segments of a blob",
                  fetch_segments(count == 0 ? queues.first_streams.of(size()) : shared_streams, *place));
  }
  auto outcome = co_await verify_and_install();
  if (receiver_) {
    if (!outcome && outcome.error().code == ErrorCode::invalid) receiver_->recover(outcome.error());
    receiver_->finish(outcome.has_value());
  }
  co_await end(std::move(outcome));
  co_await streams.close();
  if (file_.is_open()) co_await io::blocking(io::Pool::disk, [this] { file_.remove(); });
  queues.return_space(size());
}

// Only the first outcome counts. The fill reports damage itself, because its readers may have left.
io::Task<void> Fill::end(Result<void> outcome) {
  if (std::exchange(ending_, true)) co_return;
  std::optional<Result<Object>> replacement;
  if (!outcome && is_damage(outcome.error()) && !origin_->used_peer()) {
    replacement = co_await origin_->report_damage(outcome.error());
  }
  const MutexLock guard(mutex_);
  replacement_ = std::move(replacement);
  outcome_ = std::move(outcome);
  progressed_.notify();
}

std::optional<Result<Object>> Fill::replacement() const {
  const MutexLock guard(mutex_);
  return replacement_;
}

bool Fill::has_failed() const {
  const MutexLock guard(mutex_);
  return outcome_ && !*outcome_;
}

std::optional<std::size_t> Fill::claim() {
  const MutexLock guard(mutex_);
  while (!outcome_ && !(awaited_.empty() && preferred_.empty())) {
    std::deque<std::size_t>& queue = awaited_.empty() ? preferred_ : awaited_;
    const std::size_t index = queue.front();
    queue.pop_front();
    if (!std::exchange(segments_[index].claimed, true)) return index;
  }
  const auto index = claim_in_order();
  if (!index || is_due_at_bucket(*index)) return index;
  release(*index);
  return std::nullopt;
}

void Fill::release(std::size_t index) {
  segments_[index].claimed = false;
  next_in_order_ = std::min(next_in_order_, index);
  if (segments_[index].preferred) awaited_.push_back(index);
  progressed_.notify();
}

std::optional<std::size_t> Fill::claim_in_order() {
  while (!outcome_ && next_in_order_ < segments_.size()) {
    const std::size_t index = next_in_order_++;
    if (!std::exchange(segments_[index].claimed, true)) return index;
  }
  return std::nullopt;
}

// A stream is given back after each segment, so that fills take turns.
io::Task<void> Fill::fetch_segments(io::Semaphore& streams, const io::Semaphore::Permit& place) {
  const auto has_work = [this] {
    mutex_.assume_held();
    return !outcome_ && (!awaited_.empty() || !preferred_.empty() ||
                         (next_in_order_ < segments_.size() && is_due_at_bucket(next_in_order_)));
  };
  while (co_await progressed_.wait(has_work)) {
    const auto stream = co_await streams.take(fill_queue_timeout);
    if (!stream) co_return co_await end(stream.error());
    const auto index = claim();
    if (!index) continue;
    bool may_use_peer = false;
    std::size_t in_order = 0;
    {
      const MutexLock guard(mutex_);
      may_use_peer = !leads_;
      in_order = segments_[*index].preferred ? 0 : 1;
      streams_in_order_ += in_order;
    }
    const auto source = origin_->open(rest_of(*index), may_use_peer);
    auto fetched = co_await fetch_segment(*index, *source, place, /*from_chain=*/false);
    if (!fetched) co_return co_await end(std::move(fetched));
    const MutexLock guard(mutex_);
    streams_in_order_ -= in_order;
    progressed_.notify();
  }
}

// Returns the bytes of a segment that have not arrived.
Span Fill::rest_of(std::size_t index) const {
  const MutexLock guard(mutex_);
  return {.offset = index * segment_size + segments_[index].written,
          .end = std::min(size(), (index + 1) * segment_size)};
}

// A request to the bucket is given up once the segment is no longer due. Another one later fetches the rest.
io::Task<Result<void>> Fill::fetch_segment(std::size_t index, io::ByteSource& source,
                                           const io::Semaphore::Permit& place, bool from_chain) {
  const Span span = rest_of(index);
  const std::size_t buffer_size = std::min<std::uint64_t>(blob::transfer_buffer_size, span.length());
  const Memory memory = make_memory(buffer_size);
  for (std::uint64_t at = span.offset; at < span.end;) {
    std::uint32_t sum = 0;
    {
      const MutexLock guard(mutex_);
      sum = segments_[index].sum;
      if (!from_chain && !is_due_at_bucket(index)) {
        release(index);
        co_return {};
      }
    }
    const Bytes buffer(memory.get(), std::min<std::uint64_t>(buffer_size, span.end - at));
    HANSA_CO_TRY(const std::size_t count, co_await source.read(buffer));
    // The origin must answer before the cache makes space. Otherwise misses during an outage would empty the cache.
    if (at == span.offset) HANSA_CO_RETURN_IF_ERROR(co_await create_file());
    auto work = [this, at, &sum, data = ConstBytes(memory.get(), count)] {
      sum = blob::crc32c(data, sum);
      return file_.write(at, data);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(work)));
    at += count;
    place.note_progress();
    const MutexLock guard(mutex_);
    if (std::exchange(written_, written_ + count) == 0) first_written_at_ = environment_.ports.clock.monotonic();
    segments_[index].written = static_cast<std::uint32_t>(at - index * segment_size);
    segments_[index].sum = sum;
    progressed_.notify();
  }
  co_return {};
}

io::Task<Result<void>> Fill::create_file() {
  HANSA_CO_TRY(const auto permit, co_await creating_.take(fill_queue_timeout));
  if (created_) co_return *created_;
  auto work = [this]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(file_.reserve(size()));
    HANSA_TRY(readable_, file_.open_for_reading());
    return {};
  };
  created_ = co_await io::blocking(io::Pool::disk, std::move(work));
  if (*created_ && receiver_) offer_to_chain();
  co_return *created_;
}

// Compares the segment before `end` with what was written, so that a fault of this disk is not blamed on the bucket.
Result<void> Fill::check_read_back(std::uint64_t end, std::uint32_t sum) {
  const MutexLock guard(mutex_);
  if (segments_[(end - 1) / segment_size].sum == sum) return {};
  const Error error = make_error(ErrorCode::io, "a file of the cache has changed while it was written");
  cache_.pause(error);
  return error;
}

// Hashes the file while it is written, so that little is left to do when the last segment arrives.
io::Task<Result<void>> Fill::verify_and_install() {
  const oci::Digest& digest = origin_->object().digest;
  ContentHasher hasher(digest.algorithm());
  const std::size_t buffer_size = std::min<std::uint64_t>(blob::transfer_buffer_size, size());
  while (hasher.size() < size()) {
    // A fill has no buffer while it waits for its turn.
    HANSA_CO_RETURN_IF_ERROR(co_await await_written(hasher.size()));
    const Memory memory = make_memory(buffer_size);
    std::uint32_t sum = 0;
    for (const std::uint64_t segment_end = std::min(size(), hasher.size() + segment_size);
         hasher.size() < segment_end;) {
      HANSA_CO_TRY(const std::size_t count,
                   co_await read_when_written(hasher.size(), Bytes(memory.get(), buffer_size)));
      auto hash = [&hasher, &sum, data = ConstBytes(memory.get(), count)] {
        hasher.update_now(data);
        sum = blob::crc32c(data, sum);
      };
      co_await io::blocking(io::Pool::disk, std::move(hash));
      if (receiver_) receiver_->advance(hasher.size());
    }
    HANSA_CO_RETURN_IF_ERROR(check_read_back(hasher.size(), sum));
    const MutexLock guard(mutex_);
    hashed_ = hasher.size();
    progressed_.notify();
  }
  HANSA_CO_RETURN_IF_ERROR(hasher.check(digest));
  auto work = [&] { return file_.install(digest, hasher.sums()); };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

// ---- The table --------------------------------------------------------------------------------------------------

std::shared_ptr<Fill> Fills::find(const Object& object) const {
  const MutexLock guard(mutex_);
  const auto found = running_.find(key_of(object));
  return found == running_.end() || found->second->has_failed() ? nullptr : found->second;
}

std::shared_ptr<Fill> Fills::start(std::shared_ptr<Origin> origin, const std::vector<Span>& first) {
  const Object object = origin->object();
  const auto fill = std::make_shared<Fill>(environment_, cache_, std::move(origin));
  fill->prefer(first);
  {
    const MutexLock guard(mutex_);
    std::shared_ptr<Fill>& entry = running_[key_of(object)];
    if (entry != nullptr && !entry->has_failed()) return entry;
    entry = fill;
  }
  environment_.spawn("fill the cache", run(fill));
  return fill;
}

io::Task<void> Fills::run(std::shared_ptr<Fill> fill) {
  FillQueues& queues = fill->origin()->waits_for_peer() ? behind_peers_ : independent_;
  co_await fill->run(queues, shared_streams_);
  const MutexLock guard(mutex_);
  const auto found = running_.find(key_of(fill->origin()->object()));
  if (found != running_.end() && found->second == fill) running_.erase(found);
}

}  // namespace hansa::bucket
