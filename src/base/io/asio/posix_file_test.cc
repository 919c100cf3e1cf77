#include "base/io/asio/posix_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>

#include <future>

#include "base/io/asio/event_loops.h"

namespace hansa::io::asio::posix_file_test {
namespace {

Task<void> destroy(std::unique_ptr<File> file) {
  file.reset();
  co_return;
}

TEST(PosixFile, EventLoopLeavesTheCloseOfALargeFileToAPool) {
  EventLoops loops(1, {.disk = 1});
  std::promise<void> resume;
  loops.executor(0).run_blocking(Pool::disk, [resumed = resume.get_future()] { resumed.wait(); });
  const int descriptor = ::memfd_create("layer", MFD_CLOEXEC);
  auto file = std::make_unique<PosixFile>("layer", Descriptor(descriptor));
  EXPECT_TRUE(file->truncate(8 * GiB));
  run_and_wait(loops.executor(0), destroy(std::move(file)));
  EXPECT_NE(::fcntl(descriptor, F_GETFD), -1) << "the event loop has closed it";
  resume.set_value();
  loops.stop();
  EXPECT_EQ(::fcntl(descriptor, F_GETFD), -1);
}

}  // namespace
}  // namespace hansa::io::asio::posix_file_test
