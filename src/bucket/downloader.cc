#include "bucket/downloader.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/resource_budget.h"
#include "bucket/checksums.h"
#include "bucket/fill.h"
#include "bucket/object_source.h"
#include "bucket/origin.h"
#include "bucket/read_plan.h"
#include "store/blob/chain/chain_origin.h"
#include "store/blob/crc32c.h"
#include "store/blob/fetch/partial_blob.h"
#include "store/blob/fetch/pass_through.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket {
namespace {

// The readers that check the bytes of a Fill or a Prefetcher before a client gets them (P4). They fail like their
// source. Private to this module.
//
// Thread safety: each serves one caller on one executor.

constexpr std::uint64_t range_buffer_size = 4 * blob::chunk_size;

// RangeReader reads any part of a blob, and verifies each chunk against its checksum before it returns a byte of it. It
// fails with ErrorCode::corrupt on a mismatch. If `memory` is null, it buffers only one chunk.
class RangeReader final : public StreamingReader {
 public:
  RangeReader(std::shared_ptr<Origin> origin, std::shared_ptr<blob::BlobReader> source, ChecksumCache::Sums sums,
              ResourceBudget::Handle memory)
      : StreamingReader(source->size()),
        origin_(std::move(origin)),
        source_(std::move(source)),
        sums_(std::move(sums)),
        memory_(std::move(memory)) {}

  // Reads and verifies the chunk that contains `offset`, and those after it that have arrived and fit into the buffer.
  io::Task<Result<void>> load(std::uint64_t offset);
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;

 private:
  const std::shared_ptr<Origin> origin_;
  const std::shared_ptr<blob::BlobReader> source_;
  const ChecksumCache::Sums sums_;
  const ResourceBudget::Handle memory_;
  std::vector<std::byte> buffer_;
  Span buffered_;  // The verified bytes in buffer_.
};

// WholeFillReader returns the bytes of a fill as they arrive, but the last ones only when the digest has matched (H11).
class WholeFillReader final : public StreamingReader {
 public:
  explicit WholeFillReader(std::shared_ptr<Fill> fill) : StreamingReader(fill->size()), fill_(std::move(fill)) {}

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;

 private:
  const std::shared_ptr<Fill> fill_;
};

io::Task<Result<void>> RangeReader::load(std::uint64_t offset) {
  const std::uint64_t buffer_size = memory_ ? range_buffer_size : blob::chunk_size;
  const std::uint64_t start = offset - offset % blob::chunk_size;
  buffered_ = {};
  buffer_.resize(std::min(buffer_size, size() - start));
  std::size_t loaded = 0;
  do {
    // Only the first read may take more than the rest of a chunk, so that the caller waits for no byte in vain.
    const std::size_t end =
        loaded == 0 ? buffer_.size() : std::min(buffer_.size(), blob::disk::chunk_count(loaded) * blob::chunk_size);
    HANSA_CO_TRY(const std::size_t count,
                 co_await source_->read(start + loaded, Bytes(buffer_).first(end).subspan(loaded)));
    loaded += count;
  } while (loaded % blob::chunk_size != 0 && loaded < buffer_.size());
  for (std::size_t at = 0; at < loaded; at += blob::chunk_size) {
    const ConstBytes chunk = ConstBytes(buffer_).subspan(at, std::min(blob::chunk_size, loaded - at));
    // The checksums may come from another store's object of this digest, and this one may be too long.
    const std::uint64_t index = (start + at) / blob::chunk_size;
    if (index < sums_->size() && blob::crc32c(chunk) == (*sums_)[index]) continue;
    co_return damaged_object(origin_->store(), origin_->object(),
                             fmt::format("does not match its checksum at offset {}", start + at));
  }
  buffered_ = {.offset = start, .end = start + loaded};
  co_return {};
}

io::Task<Result<std::size_t>> RangeReader::read(std::uint64_t offset, Bytes out) {
  if (offset >= size() || out.empty()) co_return std::size_t{0};
  if (!buffered_.contains(offset)) HANSA_CO_RETURN_IF_ERROR(co_await load(offset));
  const std::size_t count = std::min<std::uint64_t>(out.size(), buffered_.end - offset);
  std::ranges::copy(ConstBytes(buffer_).subspan(offset - buffered_.offset, count), out.begin());
  co_return count;
}

io::Task<Result<std::size_t>> WholeFillReader::read(std::uint64_t offset, Bytes out) {
  const std::uint64_t tail = size() - std::min(size(), blob::withheld_tail);
  if (offset > max_lead_over_hash) HANSA_CO_RETURN_IF_ERROR(co_await fill_->await_hashed(offset - max_lead_over_hash));
  if (offset < tail)
    co_return co_await fill_->read(offset, out.first(std::min<std::uint64_t>(out.size(), tail - offset)));
  HANSA_CO_RETURN_IF_ERROR(co_await fill_->await_end());
  co_return co_await fill_->read(offset, out);
}

// The drivers have shorter time-outs, after which ObjectSource resumes. This one only bounds their sum.
constexpr io::Duration bucket_stall_timeout = std::chrono::minutes(5);
// How often one read moves on to another object or another source of bytes.
constexpr int max_recoveries = 5;

// Returns when the first byte has arrived, so that a missing object or an outage leads to an error response.
io::Task<Result<void>> await_first_byte(blob::BlobReader& reader) {
  std::byte first{};
  HANSA_CO_RETURN_IF_ERROR(co_await reader.read(0, Bytes(&first, 1)));
  co_return {};
}

}  // namespace

// Supplies an object from the bucket, to a chain or to the Fetcher that computes checksums. Its callers handle damage.
class Downloader::BucketOrigin final : public blob::BlobOrigin {
 public:
  BucketOrigin(Downloader& owner, Object object) : owner_(owner), object_(std::move(object)) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override { return owner_.hashing_.take_in_turn(); }

  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override {
    HANSA_CO_TRY(auto* const store, owner_.environment_.find_store(object_.store));
    auto origin = std::make_shared<Origin>(owner_.environment_, *store, object_, std::nullopt);
    auto reader = std::make_shared<Prefetcher>(owner_.environment_, owner_.prefetch_memory_, std::move(origin),
                                               std::vector{Span{.offset = status.offset, .end = object_.size}});
    co_return blob::Transfer{.size = object_.size,
                             .body = std::make_shared<blob::ReaderBody>(std::move(reader), status.offset)};
  }

  io::Task<Result<void>> recover(Error error, blob::FetchStatus) override { co_return error; }

 private:
  Downloader& owner_;
  const Object object_;
};

// Reads from one source after another, so that a client notices neither a failure of the cache nor a replaced object.
// It has no file descriptor, because a response that is sent from a file cannot change its source.
class Downloader::Reader final : public StreamingReader {
 public:
  Reader(Downloader& owner, Read read) : StreamingReader(read.object.size), owner_(owner), read_(std::move(read)) {}

  bool is_partial() const override { return read_.sequential; }
  bool is_passing() const override { return read_.sequential && read_.from == Read::From::origin; }

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    if (offset >= size() || out.empty()) co_return std::size_t{0};
    if (failure_) co_return *failure_;
    // A caller that announced the whole blob may read a range after all, which the withheld tail does not protect.
    if (read_.reader == nullptr || (read_.sequential && offset != position_)) {
      read_.spans = {{.offset = offset, .end = std::min(size(), offset + out.size())}};
      read_.whole = read_.open_ended = false;
      HANSA_CO_RETURN_IF_ERROR(co_await owner_.connect(read_));
    }
    while (true) {
      auto count = co_await read_.reader->read(offset, out);
      if (count && read_.sequential) {
        position_ += *count;
        returned_sum_ = blob::crc32c(out.first(*count), returned_sum_);
      }
      if (count) {
        if (const auto place = read_.place.lock()) place->note_progress();
        co_return count;
      }
      auto changed = co_await change_source(std::move(count).error(), offset);
      if (changed) continue;
      failure_ = std::move(changed).error();
      // The client must not resume after bytes that may be wrong (H11).
      if (in_doubt_ && position_ > 0) failure_->code = ErrorCode::corrupt;
      co_return *failure_;
    }
  }

 private:
  io::Task<Result<void>> change_source(Error error, std::uint64_t offset) {
    read_.whole = read_.sequential;
    if (!read_.whole) drop_spans_before(offset);
    while (true) {
      read_.reader = nullptr;
      in_doubt_ = in_doubt_ || is_damage(error) || error.code == ErrorCode::io;
      HANSA_CO_RETURN_IF_ERROR(co_await owner_.recover(read_, std::move(error)));
      HANSA_CO_RETURN_IF_ERROR(co_await owner_.connect(read_));
      if (!read_.whole) co_return {};
      auto replayed = co_await replay(*read_.reader);
      if (replayed) co_return replayed;
      error = std::move(replayed).error();
    }
  }

  void drop_spans_before(std::uint64_t offset) {
    auto& spans = read_.spans;
    spans.erase(spans.begin(), std::ranges::find_if(spans, [offset](Span span) { return span.contains(offset); }));
    if (spans.empty()) spans.push_back({.end = offset + 1});
    spans.front().offset = offset;
  }

  // The new reader verifies only the bytes that it reads itself, so those already returned must be the same.
  io::Task<Result<void>> replay(blob::BlobReader& reader) {
    const Memory memory = make_memory(blob::chunk_size);
    std::uint32_t sum = 0;
    for (std::uint64_t at = 0; at < position_;) {
      const Bytes piece(memory.get(), std::min<std::uint64_t>(blob::chunk_size, position_ - at));
      HANSA_CO_TRY(const std::size_t count, co_await reader.read(at, piece));
      sum = blob::crc32c(piece.first(count), sum);
      at += count;
    }
    in_doubt_ = sum != returned_sum_;
    if (!in_doubt_) co_return {};
    co_return make_error(
        ErrorCode::unavailable, Subject::blob,
        "the bytes of blob " + read_.object.digest.text() + " that were sent so far are wrong; try again");
  }

  Downloader& owner_;
  Read read_;
  std::optional<Error> failure_;    // It lasts, because the bytes returned before it may be wrong.
  std::uint64_t position_ = 0;      // The number of bytes returned from sequential readers.
  std::uint32_t returned_sum_ = 0;  // Their CRC32C.
  bool in_doubt_ = false;           // Their source was damaged, and no other one has confirmed them.
};

Downloader::Downloader(Environment& environment, blob::Cache& cache, Fills& fills)
    : environment_(environment),
      cache_(cache),
      fills_(fills),
      hashes_(checksums_, bucket_stall_timeout, io::Phase::bucket) {}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> Downloader::open(Object object, std::vector<Span> spans,
                                                                     bool open_ended, std::string client) {
  if (object.size == 0) {
    co_return ReaderPointer(std::make_shared<blob::MemoryReader>(std::vector<std::byte>(), nullptr));
  }
  const Span first = spans.front();
  auto cached = co_await cache_.open(object.digest);
  // A short range is verified at once. A long one is verified while it is sent, and gets sendfile() the next time.
  bool hit = cached.has_value();
  if (hit && first.length() <= max_small_size) {
    hit = (co_await (*cached)->verify(first.offset, first.length())).has_value();
  }
  ++(hit ? environment_.cache_hits : environment_.cache_misses);
  if (hit && (*cached)->descriptor() >= 0 && (*cached)->is_verified(first.offset, first.length())) co_return cached;
  const bool whole = first.length() == object.size;
  Read read{.object = std::move(object),
            .spans = std::move(spans),
            .client = std::move(client),
            .whole = whole,
            .open_ended = open_ended};
  if (hit) {
    read.reader = *std::move(cached);
  } else if (first.length() > 0) {
    // For an empty span, the first read() does this, so that a response without a body needs no request.
    HANSA_CO_RETURN_IF_ERROR(co_await connect(read));
  }
  co_return ReaderPointer(std::make_shared<Reader>(*this, std::move(read)));
}

io::Task<Result<void>> Downloader::connect(Read& read) {
  while (true) {
    auto connected = co_await try_connect(read);
    if (connected) co_return connected;
    read.reader = nullptr;
    HANSA_CO_RETURN_IF_ERROR(co_await recover(read, std::move(connected).error()));
  }
}

// A chunk that a peer sent or that was read back from a fill proves no damage in the bucket, so it is read again.
io::Task<Result<void>> Downloader::recover(Read& read, Error error) {
  if (error.code == ErrorCode::cancelled || error.code == ErrorCode::too_many) co_return error;
  const bool cache_failed =
      read.from == Read::From::cache || (read.from == Read::From::fill && blob::is_local_error(error.code));
  if ((!cache_failed && !is_damage(error)) || ++read.recoveries > max_recoveries) {
    co_return object_store::as_outage(std::move(error));
  }
  read.may_use_cache = false;
  if (cache_failed) co_return {};
  if (read.origin->used_peer()) {
    history_of(read.object.digest)->avoids_peers = true;
    read.origin->doubt_peer();
  } else if (read.from == Read::From::origin) {
    HANSA_CO_TRY(read.object, co_await read.origin->report_damage(std::move(error)));
  } else if (auto replacement = read.fill->replacement(); replacement && read.origin->object() == read.object) {
    HANSA_CO_TRY(read.object, *std::move(replacement));
  }
  co_return {};
}

std::shared_ptr<Downloader::History> Downloader::history_of(const oci::Digest& digest) {
  auto history = histories_.find(digest);
  if (history == nullptr) histories_.put(digest, history = std::make_shared<History>(), 1);
  return history;
}

bool Downloader::should_fill(const Read& read) {
  if (!read.may_use_cache || !cache_.accepts(read.object.size)) return false;
  if (read.whole || read.object.checksums.empty()) return true;
  auto& requested = history_of(read.object.digest)->range_bytes;
  for (const Span request : plan_requests(read.spans, read.object.size)) requested += request.length();
  return is_worth_filling(requested, read.object.size);
}

io::Task<Result<void>> Downloader::try_connect(Read& read) {
  const oci::Digest digest = read.object.digest;
  read.sequential = false;
  read.from = Read::From::origin;
  // A fill leaves the table only after it has entered the cache, so this order misses neither.
  auto fill = read.may_use_cache ? fills_.find(read.object) : nullptr;
  if (fill != nullptr) co_return co_await connect_to_fill(read, std::move(fill));
  const bool wants_fill = should_fill(read);
  const bool may_use_peers = !history_of(digest)->avoids_peers;
  const bool passes = read.whole && read.may_use_cache && !wants_fill && read.object.size > max_small_size;
  std::optional<ChosenPeer> peer;
  const bool may_fill = wants_fill || passes;
  if (may_use_peers) peer = co_await choose_peer(environment_.ports.peers, digest, may_fill);
  if (auto cached = co_await cache_.open(digest); cached && read.may_use_cache) {
    read.from = Read::From::cache;
    read.reader = *std::move(cached);
    co_return {};
  }
  HANSA_CO_TRY(auto* const store, environment_.find_store(read.object.store));
  read.origin = std::make_shared<Origin>(environment_, *store, read.object, std::move(peer));
  if (auto group = passes && may_use_peers ? read.origin->group() : nullptr) {
    co_return co_await connect_to_chain(read, std::move(group));
  }
  const bool in_order = read.whole || (read.open_ended && read.spans.front().offset <= blob::max_lead_over_transfer);
  if (wants_fill) fill = fills_.start(read.origin, in_order ? std::vector<Span>() : read.spans);
  if (fill == nullptr) co_return co_await connect_to_origin(read);
  history_of(digest)->range_bytes = 0;
  co_return co_await connect_to_fill(read, std::move(fill));
}

io::Task<Result<void>> Downloader::connect_to_fill(Read& read, std::shared_ptr<Fill> fill) {
  read.from = Read::From::fill;
  read.origin = fill->origin();
  read.fill = fill;
  // A small blob is verified before its first byte is sent, so that damage leads to an error response.
  if (read.whole && read.object.size > max_small_size) {
    read.sequential = true;
    read.reader = std::make_shared<WholeFillReader>(fill);
    co_return co_await await_first_byte(*fill);
  }
  if (!read.whole && !(read.open_ended && fill->will_soon_reach(read.spans.front().offset))) fill->prefer(read.spans);
  auto sums = co_await find_checksums(read.object);
  if (sums && *sums != nullptr) {
    auto memory = range_memory_.reserve(range_buffer_size).value_or(nullptr);
    const auto reader =
        std::make_shared<RangeReader>(read.origin, std::move(fill), *std::move(sums), std::move(memory));
    read.reader = reader;
    co_return co_await reader->load(read.spans.front().offset);
  }
  // The checksums are also unavailable during an outage of the bucket, which a fill from a peer survives.
  HANSA_CO_RETURN_IF_ERROR(co_await fill->await_end());
  read.from = Read::From::cache;
  HANSA_CO_TRY(read.reader, co_await cache_.open(read.object.digest));
  co_return {};
}

io::Task<Result<void>> Downloader::connect_to_origin(Read& read) {
  const Object& object = read.object;
  const bool small = object.size <= max_small_size;
  read.reader = nullptr;  // A read must not hold one place while it waits for another.
  HANSA_CO_TRY(auto memory, co_await direct_reads_.take(object.size, read.client));
  read.place = memory;
  const bool by_digest = small || read.whole;
  // The requests begin now, so the checksums cost no round trip of their own.
  auto source = std::make_shared<Prefetcher>(environment_, prefetch_memory_, read.origin,
                                             by_digest ? std::vector{Span{.end = object.size}} : read.spans);
  if (!by_digest) {
    HANSA_CO_TRY(auto sums, co_await find_checksums(object));
    if (sums == nullptr) {
      HANSA_CO_TRY(sums, co_await compute_checksums(object));
    }
    const auto reader =
        std::make_shared<RangeReader>(read.origin, std::move(source), std::move(sums), std::move(memory));
    read.reader = reader;
    co_return co_await reader->load(read.spans.front().offset);
  }
  auto stream = std::make_shared<blob::PassThroughReader>(object.digest, object.size,
                                                          std::make_shared<blob::ReaderBody>(std::move(source), 0),
                                                          bucket_stall_timeout, memory);
  if (small) {
    HANSA_CO_TRY(read.reader, co_await blob::read_whole(std::move(stream), std::move(memory)));
    co_return {};
  }
  read.sequential = true;
  read.reader = stream;
  co_return co_await await_first_byte(*stream);
}

// Reads a whole blob that the cache cannot take, and forwards it to the next node from memory.
io::Task<Result<void>> Downloader::connect_to_chain(Read& read, std::shared_ptr<chain::Group> group) {
  const Object& object = read.object;
  read.reader = nullptr;
  HANSA_CO_TRY(auto place, co_await direct_reads_.take(object.size, read.client));
  read.place = place;
  chain::ChainOrigin::Options options{.key = key_of(object),
                                      .group = std::move(group),
                                      .size = object.size,
                                      .window = environment_.chains.new_window(object.size)};
  auto origin = std::make_unique<chain::ChainOrigin>(environment_.chains, std::move(options),
                                                     std::make_unique<BucketOrigin>(*this, object));
  HANSA_CO_TRY(read.reader,
               co_await blob::pass_through(std::move(origin), object.digest, bucket_stall_timeout, std::move(place)));
  read.sequential = true;
  co_return co_await await_first_byte(*read.reader);
}

io::Task<Result<ChecksumCache::Sums>> Downloader::find_checksums(const Object& object) {
  if (auto known = checksums_.find(object.digest)) co_return known;
  HANSA_CO_TRY(auto* const store, environment_.find_store(object.store));
  HANSA_CO_TRY(auto stored, co_await read_checksums(*store, object));
  co_return stored ? checksums_.insert(object.digest, *std::move(stored)) : nullptr;
}

io::Task<Result<ChecksumCache::Sums>> Downloader::compute_checksums(const Object& object) {
  blob::FetchRequest request{.key = {.digest = object.digest, .domain = object.store + " " + object.key},
                             .make_origin = [this, object] { return std::make_unique<BucketOrigin>(*this, object); }};
  HANSA_CO_RETURN_IF_ERROR(co_await hashes_.join(std::move(request), blob::WaitUntil::finished));
  if (auto sums = checksums_.find(object.digest)) co_return sums;
  co_return make_error(ErrorCode::too_many, "limit reached: checksums of blobs held in memory; try again later");
}

}  // namespace hansa::bucket
