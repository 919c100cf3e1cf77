#include "registry/plane/upload_buffers.h"

#include <gtest/gtest.h>

namespace hansa::registry::upload_buffers_test {
namespace {

TEST(UploadBuffersTest, AreSmallOnlyWhileManyAreInUse) {
  UploadBuffers buffers;
  std::vector<UploadBuffers::Buffer> in_use;
  for (std::size_t i = 0; i < max_large_buffers; ++i) {
    in_use.push_back(buffers.take());
    EXPECT_EQ(in_use.back().bytes().size(), large_upload_buffer);
  }
  EXPECT_EQ(buffers.take().bytes().size(), small_upload_buffer);
  in_use.pop_back();
  EXPECT_EQ(buffers.take().bytes().size(), large_upload_buffer);
  EXPECT_EQ(buffers.take().bytes().size(), large_upload_buffer) << "the previous buffer was returned to the pool";
}

}  // namespace
}  // namespace hansa::registry::upload_buffers_test
