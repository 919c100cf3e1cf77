#include "base/io/asio/posix_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/io/asio/native.h"

namespace hansa::io::asio {
namespace {

// The maximum size of one pread or pwrite. The kernel's limit is just under 2 GiB.
constexpr std::size_t kMaxTransfer = 1 * GiB;
// Freeing the blocks and cached pages of a file of this size can take milliseconds.
constexpr std::uint64_t kSlowToFree = 8 * MiB;

// Repeats a system call while it fails with EINTR.
template <class Call>
auto retry(Call call) {
  for (;;) {
    const auto result = call();
    if (result >= 0 || errno != EINTR) return result;
  }
}

}  // namespace

Descriptor::~Descriptor() {
  // Errors from close() can be ignored, because no caller relies on unsynced data.
  if (fd_ >= 0) ::close(fd_);
}

Error path_error(const char* what, const std::string& path) {
  const int code = errno;
  return errno_error(code, std::string(what) + " " + path);
}

// The last close of a removed file frees its blocks, which takes seconds for a layer of gigabytes. The last user is
// often a response on an event loop, whose blob was evicted or collected during the download.
PosixFile::~PosixFile() {
  Loop* const loop = Loop::of_this_thread();
  if (loop == nullptr || size().value_or(0) < kSlowToFree) return;
  loop->run_blocking(Pool::disk, [fd = std::move(fd_)]() mutable { const Descriptor closed = std::move(fd); });
}

Result<std::size_t> PosixFile::read(std::uint64_t offset, Bytes out) {
  std::size_t done = 0;
  while (done < out.size()) {
    const std::size_t count = std::min(out.size() - done, kMaxTransfer);
    const ssize_t moved =
        retry([&] { return ::pread(fd_.get(), out.data() + done, count, static_cast<off_t>(offset + done)); });
    if (moved < 0) return path_error("read", path_);
    if (moved == 0) break;
    done += static_cast<std::size_t>(moved);
  }
  return done;
}

Result<void> PosixFile::write(std::uint64_t offset, ConstBytes data) {
  std::size_t done = 0;
  while (done < data.size()) {
    const std::size_t count = std::min(data.size() - done, kMaxTransfer);
    const ssize_t moved =
        retry([&] { return ::pwrite(fd_.get(), data.data() + done, count, static_cast<off_t>(offset + done)); });
    if (moved < 0) return path_error("write", path_);
    if (moved == 0) return make_error(ErrorCode::io, "write " + path_ + ": no bytes were written");
    done += static_cast<std::size_t>(moved);
  }
  return {};
}

Result<void> PosixFile::sync() {
  if (retry([&] { return ::fdatasync(fd_.get()); }) < 0) return path_error("fdatasync", path_);
  return {};
}

void PosixFile::start_writeback(std::uint64_t offset, std::uint64_t length) {
  // The result is ignored because sync() reports disk errors.
  ::sync_file_range(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(length), SYNC_FILE_RANGE_WRITE);
}

void PosixFile::drop_cache() {
  ::posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_DONTNEED);
}

Result<void> PosixFile::truncate(std::uint64_t length) {
  if (retry([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(length)); }) < 0) {
    return path_error("truncate", path_);
  }
  return {};
}

Result<std::uint64_t> PosixFile::size() {
  struct stat info{};
  if (::fstat(fd_.get(), &info) < 0) return path_error("stat", path_);
  return static_cast<std::uint64_t>(info.st_size);
}

Result<std::uint64_t> PosixFile::links() {
  struct stat info{};
  if (::fstat(fd_.get(), &info) < 0) return path_error("stat", path_);
  return static_cast<std::uint64_t>(info.st_nlink);
}

}  // namespace hansa::io::asio
