#include "catalog/bucket/range_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "store/blob/crc32c.h"

namespace hansa::bucket {
namespace {

constexpr std::uint64_t range_buffer_size = 4 * blob::chunk_size;
constexpr std::uint64_t min_read_ahead = blob::chunk_size;
constexpr std::uint64_t max_read_ahead = 64 * MiB;
constexpr std::uint64_t read_ahead_growth = 4;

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

}  // namespace hansa::bucket
