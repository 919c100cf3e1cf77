#include "base/compression/compression.h"

#include <gtest/gtest.h>

namespace hansa::compression::compression_test {
namespace {

TEST(Compression, RestoresInputUpToTheLimit) {
  for (const auto& bytes : {std::string(), std::string("a\0b", 3), std::string(300'000, 'x')}) {
    EXPECT_EQ(decompress(compress(bytes), bytes.size()).value(), bytes);
  }
  EXPECT_EQ(decompress(compress(std::string(1000, 'x')), 999).error().code, ErrorCode::too_large);
}

TEST(Compression, DictionaryShortensFrameAndIsNeededToReadIt) {
  const std::string text = "application/vnd.oci.image.layer.v1.tar+gzip";
  const std::string dictionary = text;  // zstd ignores a dictionary that shares its memory with the input.
  const auto frame = compress(text, dictionary);
  EXPECT_LT(frame.size(), compress(text).size());
  EXPECT_EQ(decompress(frame, 100, text).value(), text);
  EXPECT_FALSE(decompress(frame, 100));
}

TEST(Compression, RejectsTruncatedExtendedAndChangedFrames) {
  auto frame = compress("some bytes to protect");
  for (std::size_t size = 0; size < frame.size(); ++size) EXPECT_FALSE(decompress(frame.substr(0, size), 100));
  EXPECT_FALSE(decompress(frame + frame, 100));
  frame[frame.size() / 2] ^= 1;
  EXPECT_EQ(decompress(frame, 100).error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace hansa::compression::compression_test
