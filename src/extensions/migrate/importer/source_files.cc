#include "extensions/migrate/importer/source_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/io/wait.h"

namespace hansa::importer {
namespace {

using ReadAt = decltype(SourceFile::read_at);

class FileSource final : public io::ByteSource {
 public:
  FileSource(ReadAt read_at, std::uint64_t offset) : read_at_(std::move(read_at)), offset_(offset) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const auto count, co_await io::blocking(io::Pool::disk, [&] { return read_at_(offset_, out); }));
    offset_ += count;
    co_return count;
  }

 private:
  const ReadAt read_at_;
  std::uint64_t offset_;
};

}  // namespace

Result<SharedStream> own_descriptor(int descriptor, const char* mode, const std::string& name) {
  std::FILE* const stream = descriptor < 0 ? nullptr : ::fdopen(descriptor, mode);
  if (stream == nullptr) return errno_error(errno, name);
  return SharedStream(stream, [](std::FILE* open) { std::fclose(open); });
}

SourceFile part_of(SharedStream stream, std::uint64_t start, std::uint64_t size, std::string name) {
  const ReadAt read_at = [=](std::uint64_t offset, Bytes out) -> Result<std::size_t> {
    const std::size_t wanted = std::min<std::uint64_t>(out.size(), size - std::min(offset, size));
    for (std::size_t done = 0; done < wanted;) {
      const ssize_t count =
          ::pread(::fileno(stream.get()), &out[done], wanted - done, static_cast<off_t>(start + offset + done));
      if (count < 0) return errno_error(errno, name);
      if (count == 0) return make_error(ErrorCode::io, Subject::file, name + ": became shorter during the import");
      done += static_cast<std::size_t>(count);
    }
    return wanted;
  };
  return {size, [read_at](std::uint64_t offset) { return std::make_shared<FileSource>(read_at, offset); }, read_at};
}

// The target of a symbolic link may change or vanish, and pipes and devices may never end.
Result<SourceFile> open_source_file(const std::string& path, int mode) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) == 0 && !S_ISREG(status.st_mode)) {
    return make_error(ErrorCode::invalid, Subject::file,
                      path + ": not a regular file; copy the layout with its links resolved (cp -rL)");
  }
  const int descriptor = ::open(path.c_str(), mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (descriptor >= 0) {
    HANSA_TRY(SharedStream stream, own_descriptor(descriptor, "r", path));
    return part_of(std::move(stream), 0, static_cast<std::uint64_t>(status.st_size), path);
  }
  const int reason = errno;
  ErrorCode code = reason == ENOENT || reason == ENOTDIR ? ErrorCode::not_found : ErrorCode::io;
  if (reason == EACCES || reason == EPERM || reason == EROFS) code = ErrorCode::denied;
  return make_error(code, Subject::file,
                    path + (mode == O_RDWR ? ": cannot be read and written: " : ": cannot be read: ") +
                        std::generic_category().message(reason));
}

io::Task<Result<std::string>> verified_manifest(std::string body, oci::Digest digest, std::string path) {
  auto hash = [&] { return oci::Digest::compute(digest.algorithm(), as_bytes(body)); };
  const oci::Digest actual = co_await io::blocking(io::Pool::disk, std::move(hash));
  if (actual == digest) co_return body;
  co_return make_error(ErrorCode::corrupt, Subject::manifest, path + ": the content does not match the digest");
}

}  // namespace hansa::importer
