#include "catalog/bucket/downloader.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/bytes.h"
#include "store/blob/crc32c.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket {
namespace {

constexpr std::uint64_t range_buffer_size = 4 * blob::chunk_size;
constexpr std::uint64_t min_read_ahead = blob::chunk_size;
constexpr std::uint64_t max_read_ahead = 64 * MiB;
constexpr std::uint64_t read_ahead_growth = 4;

// The drivers have shorter time-outs, after which ObjectSource resumes. This one only bounds their sum.
constexpr io::Duration bucket_stall_timeout = std::chrono::minutes(5);
// A read that has waited this long for a fill to begin bypasses the cache.
constexpr io::Duration fill_queue_timeout = std::chrono::seconds(5);
// How often one read moves on to another object or another source of bytes.
constexpr int max_replacements = 3;
// A range of at least this size comes from a client that downloads the whole blob in pieces, so it starts a fill.
constexpr std::uint64_t min_filling_range = 8 * MiB;
// What a streaming reader holds in memory, in bytes.
constexpr std::uint64_t stream_memory = blob::transfer_buffer_size + blob::withheld_tail;
// Streams leave this much of max_direct_memory to small blobs, so that layers cannot starve manifests.
constexpr std::uint64_t small_blob_memory = 8 * MiB;

// ErrorCode::invalid is a digest mismatch.
bool is_damage(const Error& error) {
  return error.code == ErrorCode::corrupt || error.code == ErrorCode::invalid;
}

}  // namespace

RangeReader::RangeReader(object_store::ObjectStore& store, Object object, std::shared_ptr<const ChunkSums> sums,
                         Span expected, std::atomic<std::uint64_t>& downloaded_bytes, ResourceBudget::Handle memory)
    : store_(store),
      object_(std::move(object)),
      sums_(std::move(sums)),
      expected_(expected),
      downloaded_bytes_(downloaded_bytes),
      memory_(std::move(memory)) {}

std::uint64_t RangeReader::request_end(std::uint64_t offset, bool sequential) {
  read_ahead_ = std::clamp(sequential ? read_ahead_ * read_ahead_growth : 0, min_read_ahead, max_read_ahead);
  const bool is_expected = offset >= expected_.offset && offset < expected_.end;
  const std::uint64_t end = is_expected ? expected_.end : offset + read_ahead_;
  return std::min(object_.size, blob::disk::chunk_count(end) * blob::chunk_size);
}

io::Task<Result<void>> RangeReader::load(std::uint64_t offset) {
  const std::uint64_t start = offset - offset % blob::chunk_size;
  const bool sequential = source_ && source_->offset() == start;
  if (!sequential || source_->remaining() == 0) {
    source_.emplace(store_, object_, start, request_end(offset, sequential), &downloaded_bytes_);
  }
  buffered_ = {};
  buffer_.resize(std::min(range_buffer_size, source_->remaining()));
  HANSA_CO_CHECK(co_await source_->read_exactly(buffer_));
  for (std::size_t at = 0; at < buffer_.size(); at += blob::chunk_size) {
    const ConstBytes chunk = ConstBytes(buffer_).subspan(at, std::min(blob::chunk_size, buffer_.size() - at));
    // The checksums may come from another store's object of this digest, and this one may be too long.
    const std::uint64_t index = (start + at) / blob::chunk_size;
    if (index >= sums_->size() || blob::crc32c(chunk) != (*sums_)[index]) {
      co_return damaged_object(store_, object_, fmt::format("does not match its checksum at offset {}", start + at));
    }
  }
  buffered_ = {.offset = start, .end = start + buffer_.size()};
  co_return Result<void>{};
}

io::Task<Result<std::size_t>> RangeReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= object_.size || out.empty()) co_return std::size_t{0};
  if (offset < buffered_.offset || offset >= buffered_.end) HANSA_CO_CHECK(co_await load(offset));
  const std::size_t count = std::min<std::uint64_t>(out.size(), buffered_.end - offset);
  std::ranges::copy(ConstBytes(buffer_).subspan(offset - buffered_.offset, count), out.begin());
  co_return count;
}

// Supplies one blob from the bucket. ObjectSource resumes broken transfers, so only damage is left to recover from.
class Downloader::Origin final : public blob::BlobOrigin {
 public:
  Origin(Downloader& owner, Object object, bool background)
      : owner_(owner), object_(std::move(object)), background_(background) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override {
    if (background_) return owner_.background_fills_.take(io::Duration::zero());
    return (object_.size <= max_small_size ? owner_.small_fills_ : owner_.large_fills_).take(fill_queue_timeout);
  }

  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override {
    HANSA_CO_TRY(auto* const store, owner_.environment_.find_store(object_.store));
    auto source = std::make_shared<ObjectSource>(*store, object_, status.offset, object_.size,
                                                 &owner_.environment_.downloaded_bytes);
    // The bucket must answer before the cache makes space. Otherwise misses during an outage would empty the cache.
    HANSA_CO_CHECK(co_await source->connect());
    co_return blob::Transfer{.size = object_.size, .body = std::move(source)};
  }

  io::Task<Result<void>> recover(Error error, blob::FetchStatus) override {
    if (!is_damage(error) || ++replacements_ > max_replacements) co_return object_store::as_outage(std::move(error));
    HANSA_CO_TRY(object_, co_await owner_.replace_damaged(object_, std::move(error)));
    co_return Result<void>{};
  }

 private:
  Downloader& owner_;
  Object object_;
  const bool background_;
  int replacements_ = 0;
};

// Reads from one source after another, so that a client notices neither a failure of the cache nor a replaced object.
// It has no file descriptor, because a response that is sent from a file cannot change its source.
class Downloader::Reader final : public blob::BlobReader {
 public:
  Reader(Downloader& owner, Object object, Span span, Opened opened)
      : owner_(owner), object_(std::move(object)), span_(span), current_(std::move(opened)) {}

  std::uint64_t size() const override { return object_.size; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return Result<void>{}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return current_.sequential; }

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    if (offset >= object_.size || out.empty()) co_return std::size_t{0};
    // A caller that announced the whole blob may read a range after all, which the withheld tail does not protect.
    if (current_.reader == nullptr || (current_.sequential && offset != position_)) {
      span_ = {.offset = offset, .end = std::min(object_.size, offset + out.size())};
      HANSA_CO_TRY(current_, co_await owner_.open_uncached(object_, span_, false));
    }
    for (int attempt = 0;; ++attempt) {
      auto count = co_await current_.reader->read(offset, out);
      if (count && current_.sequential) {
        position_ += *count;
        returned_sum_ = blob::crc32c(out.first(*count), returned_sum_);
      }
      if (count || count.error().code == ErrorCode::cancelled || attempt == max_replacements) co_return count;
      HANSA_CO_CHECK(co_await recover(std::move(count).error(), offset));
    }
  }

 private:
  io::Task<Result<void>> recover(Error error, std::uint64_t offset) {
    if (current_.from == Opened::From::bucket) {
      if (!is_damage(error)) co_return object_store::as_outage(std::move(error));
      HANSA_CO_TRY(object_, co_await owner_.replace_damaged(object_, std::move(error)));
    } else if (current_.from == Opened::From::fill) {
      if (blob::is_local_error(error.code)) owner_.cache_.pause(error);
      // Unless the cache is at fault, the fill has already tried what a direct read would try.
      if (!owner_.cache_.is_paused()) co_return object_store::as_outage(std::move(error));
    }
    if (!current_.sequential) {
      const Span rest{.offset = offset, .end = std::max(span_.end, offset + 1)};
      HANSA_CO_TRY(current_, co_await owner_.open_direct(object_, rest, false));
      co_return Result<void>{};
    }
    HANSA_CO_TRY(Opened next, co_await owner_.open_direct(object_, span_, true));
    HANSA_CO_CHECK(co_await replay(*next.reader));
    current_ = std::move(next);
    co_return Result<void>{};
  }

  // The new reader verifies only the bytes that it reads itself, so those already returned must be the same.
  io::Task<Result<void>> replay(blob::BlobReader& reader) const {
    const Memory memory = make_memory(blob::chunk_size);
    std::uint32_t sum = 0;
    for (std::uint64_t at = 0; at < position_;) {
      const Bytes piece(memory.get(), std::min<std::uint64_t>(blob::chunk_size, position_ - at));
      auto count = co_await reader.read(at, piece);
      if (!count) co_return object_store::as_outage(std::move(count).error());
      sum = blob::crc32c(piece.first(*count), sum);
      at += *count;
    }
    if (sum == returned_sum_) co_return Result<void>{};
    co_return make_error(ErrorCode::unavailable, Subject::blob,
                         "the bytes of blob " + object_.digest.text() + " that were sent so far are wrong; try again");
  }

  Downloader& owner_;
  Object object_;
  Span span_;
  Opened current_;
  std::uint64_t position_ = 0;      // The number of bytes returned from sequential readers.
  std::uint32_t returned_sum_ = 0;  // Their CRC32C.
};

Downloader::Downloader(Environment& environment, blob::Cache& cache)
    : environment_(environment),
      cache_(cache),
      fills_(cache, bucket_stall_timeout),
      hashes_(checksums_, bucket_stall_timeout) {}

void Downloader::run(io::TaskScope& scope) {
  fills_.run(scope);
  hashes_.run(scope);
}

blob::FetchRequest Downloader::request_for(const Object& object, bool background) {
  return {.key = {.digest = object.digest, .domain = object.store},
          .make_origin = [this, object, background] { return std::make_unique<Origin>(*this, object, background); },
          .background = background};
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> Downloader::open(Object object, std::uint64_t offset,
                                                                     std::uint64_t length) {
  if (object.size == 0)
    co_return ReaderPointer(std::make_shared<blob::MemoryReader>(std::vector<std::byte>(), nullptr));
  offset = std::min(offset, object.size);
  const Span span{.offset = offset, .end = offset + std::min(length, object.size - offset)};
  auto cached = co_await cache_.open(object.digest);
  // A short range is verified at once. A long one is verified while it is sent, and gets sendfile() the next time.
  const bool hit = cached && (span.length() > max_small_size || co_await (*cached)->verify(offset, span.length()));
  ++(hit ? environment_.cache_hits : environment_.cache_misses);
  if (hit && (*cached)->descriptor() >= 0 && (*cached)->is_verified(offset, span.length())) co_return cached;
  Opened opened;
  if (hit) {
    opened.reader = *std::move(cached);
  } else if (span.length() > 0) {
    // For an empty span, the first read() does this, so that a response without a body needs no request.
    HANSA_CO_TRY(opened, co_await open_uncached(object, span, span.length() == object.size));
  }
  co_return ReaderPointer(std::make_shared<Reader>(*this, std::move(object), span, std::move(opened)));
}

io::Task<Result<Downloader::Opened>> Downloader::open_uncached(Object& object, Span span, bool whole) {
  if (auto cached = co_await cache_.open(object.digest)) co_return Opened{.reader = *std::move(cached)};
  if (!cache_.accepts(object.size)) co_return co_await open_direct(object, span, whole);
  ChecksumCache::Sums sums;
  if (!whole) {
    HANSA_CO_TRY(sums, co_await find_checksums(object));
  }
  if (sums == nullptr) {
    HANSA_CO_TRY(auto filled, co_await open_fill(object, whole));
    if (filled) co_return *std::move(filled);
  } else if (span.length() >= std::min(min_filling_range, object.size / 2)) {
    fills_.prefetch(request_for(object, true));
  }
  co_return co_await open_direct(object, span, whole);
}

io::Task<Result<std::optional<Downloader::Opened>>> Downloader::open_fill(const Object& object, bool whole) {
  // A small blob is verified before its first byte is sent, so that damage leads to an error response.
  auto fill = whole && object.size > max_small_size ? fills_.stream(request_for(object, false))
                                                    : fills_.fetch(request_for(object, false));
  auto reader = co_await std::move(fill);
  if (reader) {
    const bool partial = (*reader)->is_partial();
    co_return Opened{.from = partial ? Opened::From::fill : Opened::From::cache,
                     .reader = *std::move(reader),
                     .sequential = partial};
  }
  const Error& error = reader.error();
  // An outage of the bucket has no subject. With Subject::blob, the file was evicted before it could be opened.
  const bool bucket_failed =
      error.code == ErrorCode::corrupt || (error.code == ErrorCode::unavailable && error.subject == Subject::none);
  if (bucket_failed || error.code == ErrorCode::cancelled) co_return error;
  co_return std::optional<Opened>();
}

io::Task<Result<Downloader::Opened>> Downloader::open_direct(Object& object, Span span, bool whole) {
  ChecksumCache::Sums sums;
  if (!whole && object.size > max_small_size) {
    HANSA_CO_TRY(sums, co_await find_checksums(object));
    if (sums == nullptr) {
      HANSA_CO_TRY(sums, co_await compute_checksums(object));
    }
  }
  for (int replacements = 0;; ++replacements) {
    auto opened = co_await try_direct(object, span, sums);
    if (opened || !is_damage(opened.error())) co_return opened;
    if (replacements == max_replacements) co_return object_store::as_outage(std::move(opened).error());
    HANSA_CO_TRY(object, co_await replace_damaged(object, std::move(opened).error()));
  }
}

// Reads the span if there are checksums, and otherwise the whole object.
io::Task<Result<Downloader::Opened>> Downloader::try_direct(const Object& object, Span span, ChecksumCache::Sums sums) {
  HANSA_CO_TRY(auto* const store, environment_.find_store(object.store));
  const bool small = object.size <= max_small_size;
  HANSA_CO_TRY(auto memory,
               small ? direct_memory_.reserve(object.size) : direct_memory_.reserve(stream_memory, small_blob_memory));
  if (sums != nullptr) {
    auto reader = std::make_shared<RangeReader>(*store, object, std::move(sums), span, environment_.downloaded_bytes,
                                                std::move(memory));
    HANSA_CO_CHECK(co_await reader->load(span.offset));
    co_return Opened{.from = Opened::From::bucket, .reader = std::move(reader)};
  }
  auto source = std::make_shared<ObjectSource>(*store, object, 0, object.size, &environment_.downloaded_bytes);
  HANSA_CO_CHECK(co_await source->connect());
  auto stream = std::make_shared<blob::PassThroughReader>(object.digest, object.size, std::move(source),
                                                          bucket_stall_timeout, memory);
  if (!small) co_return Opened{.from = Opened::From::bucket, .reader = std::move(stream), .sequential = true};
  HANSA_CO_TRY(auto buffered, co_await blob::read_whole(std::move(stream), std::move(memory)));
  co_return Opened{.from = Opened::From::bucket, .reader = std::move(buffered)};
}

io::Task<Result<ChecksumCache::Sums>> Downloader::find_checksums(const Object& object) {
  if (auto known = checksums_.find(object.digest)) co_return known;
  HANSA_CO_TRY(auto* const store, environment_.find_store(object.store));
  HANSA_CO_TRY(auto stored, co_await read_checksums(*store, object));
  co_return stored ? checksums_.insert(object.digest, *std::move(stored)) : nullptr;
}

io::Task<Result<ChecksumCache::Sums>> Downloader::compute_checksums(const Object& object) {
  HANSA_CO_CHECK(co_await hashes_.join(request_for(object, false), blob::WaitUntil::finished));
  if (auto sums = checksums_.find(object.digest)) co_return sums;
  co_return make_error(ErrorCode::too_many, "limit reached: checksums of blobs held in memory; try again later");
}

io::Task<Result<Object>> Downloader::replace_damaged(Object object, Error error) {
  HANSA_CO_TRY(auto* const store, environment_.find_store(object.store));
  if (error.code != ErrorCode::corrupt) error = damaged_object(*store, object, "does not match the digest");
  std::optional<Object> other;
  if (environment_.ports.on_damage) {
    auto handled = co_await environment_.ports.on_damage(object);
    if (!handled) co_return object_store::as_outage(std::move(handled).error().with_context(error.message));
    other = *std::move(handled);
  }
  const bool usable = other && other->digest == object.digest && other->size == object.size &&
                      (other->key != object.key || other->store != object.store);
  // A key that was replaced and deleted after the read began is not damage.
  if (usable && other->store == object.store) co_return *std::move(other);
  ++environment_.damaged_objects;
  environment_.ports.log.error("found a missing or corrupt object in the bucket",
                               {{"digest", object.digest.text()}, {"error", error.message}});
  if (usable) co_return *std::move(other);
  co_return error;
}

}  // namespace hansa::bucket
