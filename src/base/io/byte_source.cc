#include "base/io/byte_source.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::io {

Task<Result<std::size_t>> MemorySource::read(Bytes out) {
  const std::size_t count = std::min(out.size(), rest_.size());
  std::copy_n(rest_.begin(), count, out.begin());
  rest_ = rest_.subspan(count);
  co_return count;
}

Task<Result<std::string>> read_to_end(std::shared_ptr<ByteSource> source, std::size_t limit) {
  constexpr std::size_t first_size = 4 * KiB;
  std::string text;
  std::size_t size = 0;
  while (true) {
    if (size == text.size()) text.resize(size + std::min(std::max(size, first_size) - 1, limit - size) + 1);
    HANSA_CO_TRY(const std::size_t count, co_await source->read(std::as_writable_bytes(std::span(text)).subspan(size)));
    if (count == 0) break;
    size += count;
    if (size > limit) {
      co_return make_error(ErrorCode::too_large, fmt::format("the body has more than {} bytes", limit));
    }
  }
  text.resize(size);
  co_return text;
}

}  // namespace hansa::io
