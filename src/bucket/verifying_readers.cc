#include "bucket/verifying_readers.h"

#include <fmt/core.h>

#include <algorithm>

#include "bucket/object_source.h"
#include "store/blob/crc32c.h"
#include "store/blob/fetch/partial_blob.h"

namespace hansa::bucket {

io::Task<Result<void>> RangeReader::load(std::uint64_t offset) {
  constexpr std::uint64_t buffer_size = 4 * blob::chunk_size;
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

}  // namespace hansa::bucket
