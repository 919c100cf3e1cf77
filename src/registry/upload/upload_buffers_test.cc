#include "registry/upload/upload_buffers.h"

#include <gtest/gtest.h>

namespace hansa::registry {
namespace {

TEST(UploadBuffersTest, AreSmallWhileManyAreLentAndLargeAgainAfterwards) {
  UploadBuffers buffers;
  std::vector<UploadBuffers::Lent> lent;
  for (std::size_t i = 0; i < max_large_buffers; ++i) {
    lent.push_back(buffers.take());
    EXPECT_EQ(lent.back().bytes().size(), large_upload_buffer);
  }
  EXPECT_EQ(buffers.take().bytes().size(), small_upload_buffer);
  lent.pop_back();
  EXPECT_EQ(buffers.take().bytes().size(), large_upload_buffer);
  EXPECT_EQ(buffers.take().bytes().size(), large_upload_buffer) << "the one before was given back";
}

}  // namespace
}  // namespace hansa::registry
