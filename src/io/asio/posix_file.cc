#include "io/asio/posix_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/memory.h"

namespace hansa::io::asio {
namespace {

// The maximum size of one pread or pwrite. The kernel's limit is just under 2 GiB.
constexpr std::size_t kMaxTransfer = 1 * GiB;

// Repeats a system call while it fails with EINTR.
template <class Call>
auto retry(Call call) {
  for (;;) {
    const auto result = call();
    if (result >= 0 || errno != EINTR) return result;
  }
}

// Only ext4 and XFS qualify. Other file systems wait for a server on each direct write (NFS), copy the data anyway
// (ZFS, tmpfs), or hide the underlying file system.
bool is_good_at_direct_io(int fd) {
  struct statfs system{};
  return ::fstatfs(fd, &system) == 0 && (system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC);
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

Result<void> PosixFile::write_direct(std::uint64_t offset, ConstBytes data) {
  const int fd = fd_.get();
  const bool aligned = (reinterpret_cast<std::uintptr_t>(data.data()) | offset | data.size()) % direct_alignment == 0;
  const int flags = aligned && is_good_at_direct_io(fd) ? ::fcntl(fd, F_GETFL) : -1;
  if (flags < 0 || ::fcntl(fd, F_SETFL, flags | O_DIRECT) < 0) return write(offset, data);
  const ssize_t moved = retry([&] { return ::pwrite(fd, data.data(), data.size(), static_cast<off_t>(offset)); });
  // EINVAL means that the disk needs a larger alignment, so fall back to write(). Any other error must be returned now.
  // A failed direct write leaves no dirty page, so sync() would not report it.
  Result<void> written;
  if (moved < 0 && errno != EINVAL) written = path_error("write", path_);
  if (::fcntl(fd, F_SETFL, flags) < 0) return path_error("fcntl", path_);
  HANSA_CHECK(std::move(written));
  const auto done = static_cast<std::size_t>(std::max<ssize_t>(moved, 0));
  return write(offset + done, data.subspan(done));
}

Result<void> PosixFile::sync() {
  if (retry([&] { return ::fdatasync(fd_.get()); }) < 0) return path_error("fdatasync", path_);
  return {};
}

void PosixFile::start_writeback(std::uint64_t offset, std::uint64_t length) {
  // The result is ignored because sync() reports disk errors.
  ::sync_file_range(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(length), SYNC_FILE_RANGE_WRITE);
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
