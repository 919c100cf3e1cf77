#include "importer/disk_layouts.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <map>
#include <system_error>
#include <utility>

#include "catalog/plan/plan_adoption.h"
#include "importer/layout/report.h"
#include "io/byte_source.h"
#include "io/wait.h"

namespace hansa::importer {
namespace {

std::string layout_file(const std::string& layout, const oci::Digest& digest) {
  return layout + "/blobs/" + std::string(to_string(digest.algorithm())) + "/" + digest.hex();
}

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
  HANSA_CHECK(require_plain_file(path, O_RDONLY));
  std::ifstream stream(path, std::ios::binary);
  if (!stream.is_open()) return make_error(ErrorCode::not_found, Subject::file, path + ": cannot be read");
  std::string text(limit + 1, '\0');
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (stream.bad()) return make_error(ErrorCode::io, Subject::file, path + ": cannot be read");
  text.resize(static_cast<std::size_t>(stream.gcount()));
  if (text.size() > limit) {
    return make_error(ErrorCode::too_large, Subject::file, path + ": larger than " + std::to_string(limit) + " bytes");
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

io::Task<Result<std::string>> DiskLayouts::read_index(OciLayout layout) {
  auto read = [path = layout.path + "/index.json"] { return read_whole(path, max_index_file); };
  co_return co_await io::blocking(io::Pool::disk, std::move(read));
}

// The modification time of a manifest's file is its push time. Ties keep the order of index.json, to which zot appends.
// If manifest files are hard-linked between repositories, their times are meaningless and only that order is used.
LayoutAccess::Entries DiskLayouts::in_order_of_push(const LayoutIndex& index, const OciLayout& layout) {
  Entries out(index.entries.begin(), index.entries.end());
  std::map<oci::Digest, std::filesystem::file_time_type> times;
  bool linked = false;
  for (const auto& [digest, entry] : out) {
    std::error_code error;
    const std::string file = layout_file(layout.path, digest);
    const auto time = std::filesystem::last_write_time(file, error);
    times[digest] = error ? std::filesystem::file_time_type::min() : time;
    const auto names = std::filesystem::hard_link_count(file, error);
    linked = linked || (!error && names > 1);
  }
  for (auto& [digest, time] : times) {
    if (linked) time = std::filesystem::file_time_type::min();
  }
  std::ranges::sort(out, {}, [&times](const auto& one) { return std::pair(times.at(one.first), one.second.row); });
  return out;
}

io::Task<Result<std::string>> DiskLayouts::read_manifest(OciLayout layout, oci::Digest digest) {
  auto read = [path = layout_file(layout.path, digest), digest]() -> Result<std::string> {
    HANSA_TRY(auto body, read_whole(path, oci::max_manifest_size));
    if (oci::Digest::compute(digest.algorithm(), as_bytes(body)) != digest) {
      return make_error(ErrorCode::corrupt, Subject::manifest, path + ": the content does not match the digest");
    }
    return body;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(read));
}

// A path that cannot be examined is not absent, so that the attempt to read it reports the reason.
io::Task<bool> DiskLayouts::is_absent(OciLayout layout, oci::Digest digest) {
  auto examine = [path = layout_file(layout.path, digest)] {
    std::error_code ignored;
    return std::filesystem::symlink_status(path, ignored).type() == std::filesystem::file_type::not_found;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(examine));
}

io::Task<Result<void>> DiskLayouts::import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                                 std::size_t& added) {
  for (const oci::Descriptor& blob : blobs) {
    const auto present = co_await registry_.head_blob(access_, layout.repository, blob.digest);
    if (present) continue;
    // Repositories often share layers, so try to mount an existing blob first.
    HANSA_CO_TRY(const bool mounted,
                 co_await registry_.mount_blob(access_, layout.repository, blob.digest, std::nullopt));
    if (mounted) continue;
    HANSA_CO_CHECK(co_await import_file(layout.repository, blob.digest, layout_file(layout.path, blob.digest)));
    ++added;
  }
  co_return Result<void>{};
}

io::Task<Result<void>> DiskLayouts::import_file(oci::RepositoryName repository, oci::Digest digest, std::string path) {
  auto check_file = [this, &path] { return require_plain_file(path, copy_ ? O_RDONLY : O_RDWR); };
  Result<void> imported = co_await io::blocking(io::Pool::disk, std::move(check_file));
  bool copy = imported && copy_;
  if (imported && !copy) {
    imported = co_await registry_.adopt_blob(access_, repository, digest, path);
    copy = !imported && imported.error().code == ErrorCode::unsupported && copy_across_file_systems_;
  }
  if (copy) {
    FileSource source(path);
    imported = co_await registry_.push_blob(access_, std::move(repository), digest, source);
  }
  if (imported) co_return imported;
  Error error = std::move(imported).error();
  // The file belongs to another user, is on another file system, or the file system has no hard links.
  if (!copy_ && (error.code == ErrorCode::denied || error.code == ErrorCode::unsupported)) {
    error.code = ErrorCode::denied;
    error.message += "; with --copy the file only needs to be readable";
  }
  co_return std::move(error).with_context("the blob " + path);
}

// The HEAD request renews the manifest (H6).
io::Task<Result<void>> DiskLayouts::confirm_manifest(oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_CHECK(co_await registry_.head_manifest(access_, std::move(repository), digest));
  co_return Result<void>{};
}

io::Task<Result<std::optional<oci::Digest>>> DiskLayouts::fixed_target(oci::RepositoryName repository, oci::Tag tag) {
  if (overwrite_) co_return std::optional<oci::Digest>();
  const auto there = co_await registry_.head_manifest(access_, std::move(repository), std::move(tag));
  if (there) co_return std::optional(there->digest);
  if (there.error().code != ErrorCode::not_found) co_return there.error();
  co_return std::optional<oci::Digest>();
}

io::Task<Result<void>> DiskLayouts::put_manifest(oci::RepositoryName repository, oci::Digest digest,
                                                 std::string media_type, std::string body, std::vector<oci::Tag> tags) {
  registry::ManifestPush push{.reference = digest,
                              .tags = std::move(tags),
                              .media_type = std::move(media_type),
                              .body = std::move(body),
                              .if_match = {},
                              .if_none_match = false,
                              .check_sizes = false};
  // The user marks the tags as imported, so that a mirror may refresh them.
  auth::Access importer({.user = std::string(catalog::adoption_user), .groups = {}}, auth::allow_everything());
  HANSA_CO_CHECK(co_await registry_.put_manifest(std::move(importer), std::move(repository), std::move(push)));
  co_return Result<void>{};
}

}  // namespace hansa::importer
