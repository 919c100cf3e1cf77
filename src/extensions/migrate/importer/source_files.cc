#include "extensions/migrate/importer/source_files.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/io/byte_source.h"
#include "base/io/wait.h"

namespace hansa::importer {
namespace {

// Checks that `path` is a regular file that can be opened with `mode`. A file to be linked needs O_RDWR, because the
// registry must own its files. Symbolic links are rejected because their target may change or vanish, and pipes and
// devices because they may never end.
Result<void> require_plain_file(const std::string& path, int mode) {
  std::error_code ignored;
  const auto type = std::filesystem::symlink_status(path, ignored).type();
  using enum std::filesystem::file_type;
  if (type != regular && type != not_found && type != none) {
    return make_error(ErrorCode::invalid, Subject::file,
                      path + ": not a regular file; copy the layout with its links resolved (cp -rL)");
  }
  const int file = ::open(path.c_str(), mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (file >= 0) {
    ::close(file);
    return {};
  }
  const int reason = errno;
  const bool rights = reason == EACCES || reason == EPERM || reason == EROFS;
  return make_error(rights ? ErrorCode::denied : ErrorCode::not_found, Subject::file,
                    path + (mode == O_RDWR ? ": cannot be read and written: " : ": cannot be read: ") +
                        std::generic_category().message(reason));
}

Result<std::string> read_whole(const std::string& path, std::size_t limit) {
  HANSA_RETURN_IF_ERROR(require_plain_file(path, O_RDONLY));
  std::ifstream stream(path, std::ios::binary);
  if (!stream.is_open()) return make_error(ErrorCode::not_found, Subject::file, path + ": cannot be read");
  std::string text(limit + 1, '\0');
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (stream.bad()) return make_error(ErrorCode::io, Subject::file, path + ": cannot be read");
  text.resize(static_cast<std::size_t>(stream.gcount()));
  if (text.size() > limit) {
    return make_error(ErrorCode::too_large, Subject::file, fmt::format("{}: larger than {} bytes", path, limit));
  }
  text.shrink_to_fit();
  return text;
}

// Reads a file as the body of an upload.
class FileSource final : public io::ByteSource {
 public:
  explicit FileSource(std::string path) : path_(std::move(path)), stream_(path_, std::ios::binary) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    auto work = [this, out]() -> Result<std::size_t> {
      if (!stream_.is_open()) return make_error(ErrorCode::io, Subject::file, path_ + ": cannot be read");
      stream_.read(reinterpret_cast<char*>(out.data()), static_cast<std::streamsize>(out.size()));
      if (stream_.bad()) return make_error(ErrorCode::io, Subject::file, path_ + ": cannot be read");
      return static_cast<std::size_t>(stream_.gcount());
    };
    co_return co_await io::blocking(io::Pool::disk, std::move(work));
  }

 private:
  const std::string path_;
  std::ifstream stream_;
};

}  // namespace

io::Task<Result<std::string>> read_source_file(std::string path, std::size_t limit) {
  return io::blocking(io::Pool::disk, [path = std::move(path), limit] { return read_whole(path, limit); });
}

io::Task<Result<void>> import_source_file(registry::Registry& registry, oci::RepositoryName repository,
                                          oci::Digest digest, std::string path, Transfer transfer) {
  const auth::Access access({}, auth::allow_everything());
  auto check_file = [transfer, &path] {
    return require_plain_file(path, transfer == Transfer::copy ? O_RDONLY : O_RDWR);
  };
  Result<void> imported = co_await io::blocking(io::Pool::disk, std::move(check_file));
  bool copy = imported && transfer == Transfer::copy;
  if (imported && !copy) {
    imported = co_await registry.adopt_blob(access, repository, digest, path);
    copy = !imported && imported.error().code == ErrorCode::unsupported && transfer == Transfer::link_or_copy;
  }
  if (copy) {
    FileSource source(path);
    imported = co_await registry.push_blob(access, std::move(repository), digest, source);
  }
  if (imported) co_return imported;
  Error error = std::move(imported).error();
  // The file belongs to another user, is on another file system, or the file system has no hard links.
  if (transfer != Transfer::copy && (error.code == ErrorCode::denied || error.code == ErrorCode::unsupported)) {
    error.code = ErrorCode::denied;
    error.message += "; with --copy the file only needs to be readable";
  }
  co_return std::move(error).with_context("the blob " + path);
}

io::Task<Result<std::string>> verified_manifest(std::string body, oci::Digest digest, std::string path) {
  auto hash = [&] { return oci::Digest::compute(digest.algorithm(), as_bytes(body)); };
  const oci::Digest actual = co_await io::blocking(io::Pool::disk, std::move(hash));
  if (actual == digest) co_return body;
  co_return make_error(ErrorCode::corrupt, Subject::manifest, path + ": the content does not match the digest");
}

}  // namespace hansa::importer
