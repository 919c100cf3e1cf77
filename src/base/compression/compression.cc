#include "base/compression/compression.h"

#include <fmt/core.h>
#include <zstd.h>

#include <memory>

#include "base/assert.h"

namespace hansa::compression {
namespace {

// The default level often misses the longest of a dictionary's similar passages.
constexpr int level_with_dictionary = 5;

// Compression into a buffer of ZSTD_compressBound() bytes fails only if memory runs out.
std::size_t must_succeed(std::size_t status) {
  HANSA_ASSERT(ZSTD_isError(status) == 0, "zstd failed to compress");
  return status;
}

Error damaged_frame(std::string_view reason) {
  return make_error(ErrorCode::corrupt, fmt::format("the compressed data is damaged: {}", reason));
}

}  // namespace

std::string compress(std::string_view bytes, std::string_view dictionary) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), &ZSTD_freeCCtx);
  HANSA_ASSERT(context != nullptr, "zstd is out of memory");
  must_succeed(ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1));
  const int level = dictionary.empty() ? ZSTD_CLEVEL_DEFAULT : level_with_dictionary;
  must_succeed(ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, level));
  must_succeed(ZSTD_CCtx_refPrefix(context.get(), dictionary.data(), dictionary.size()));
  std::string frame(ZSTD_compressBound(bytes.size()), '\0');
  frame.resize(must_succeed(ZSTD_compress2(context.get(), frame.data(), frame.size(), bytes.data(), bytes.size())));
  frame.shrink_to_fit();
  return frame;
}

Result<std::string> decompress(std::string_view frame, std::size_t max_bytes, std::string_view dictionary) {
  const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size == ZSTD_CONTENTSIZE_ERROR || size == ZSTD_CONTENTSIZE_UNKNOWN) return damaged_frame("it states no size");
  if (size > max_bytes) {
    return make_error(ErrorCode::too_large,
                      fmt::format("the compressed data holds {} bytes, and the limit is {}", size, max_bytes));
  }
  if (ZSTD_findFrameCompressedSize(frame.data(), frame.size()) != frame.size()) {
    return damaged_frame("it is not exactly one frame");
  }
  // Each thread keeps its context, because creating one costs more than decompressing a short frame.
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), &ZSTD_freeDCtx);
  HANSA_ASSERT(context != nullptr, "zstd is out of memory");
  std::string bytes(size, '\0');
  const auto status = ZSTD_decompress_usingDict(context.get(), bytes.data(), bytes.size(), frame.data(), frame.size(),
                                                dictionary.data(), dictionary.size());
  if (ZSTD_isError(status) != 0) return damaged_frame(ZSTD_getErrorName(status));
  return bytes;
}

}  // namespace hansa::compression
