#include "extensions/migrate/importer/archive.h"

#include <fmt/core.h>

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>

#include "base/oci/digest.h"

namespace hansa::importer {
namespace {

constexpr std::size_t archive_block_size = 1024 * 1024;

// Returns true for oci-layout, index.json and blobs/ALGORITHM/HEX.
bool is_layout_file(std::string_view name) {
  if (name == "oci-layout" || name == "index.json") return true;
  constexpr std::string_view blobs = "blobs/";
  if (!name.starts_with(blobs) || name.contains(':')) return false;
  std::string digest(name.substr(blobs.size()));
  std::ranges::replace(digest, '/', ':');
  return oci::Digest::parse(digest).has_value();
}

Error unreadable_archive(::archive* reader, const std::string& file) {
  const char* reason = ::archive_error_string(reader);
  return make_error(ErrorCode::invalid, Subject::file,
                    file + ": failed to read the tar archive: " + (reason != nullptr ? reason : "unknown error") +
                        "; import a complete OCI archive or the directory of an OCI layout");
}

// Writes the reader's current entry to `target`.
Result<void> unpack_entry(::archive* reader, const std::string& file, const std::filesystem::path& target,
                          std::uint64_t size) {
  std::error_code error;
  std::filesystem::create_directories(target.parent_path(), error);
  if (error) return errno_error(error.value(), "create " + target.parent_path().string());
  const auto space = std::filesystem::space(target.parent_path(), error);
  if (!error && space.available < size + unpack_reserve) {
    return make_error(ErrorCode::out_of_space, Subject::file,
                      file + ": the archive does not fit into the data directory; free up space and try again");
  }
  const int out = ::open(target.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (out < 0) return errno_error(errno, "create " + target.string());
  Result<void> result;
  if (::archive_read_data_into_fd(reader, out) != ARCHIVE_OK) {
    result = unreadable_archive(reader, file);
  } else if (::fsync(out) != 0) {
    result = errno_error(errno, "sync " + target.string());
  }
  ::close(out);
  return result;
}

}  // namespace

UnpackedArchive::~UnpackedArchive() {
  std::error_code ignored;
  std::filesystem::remove_all(directory_, ignored);
}

Result<void> UnpackedArchive::unpack(const std::string& file) {
  // An import that was killed may have left files that are hard links to stored blobs and must not be overwritten.
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
  if (error) return errno_error(error.value(), "remove " + directory_);
  const std::unique_ptr<::archive, decltype(&::archive_read_free)> reader(::archive_read_new(), &::archive_read_free);
  ::archive_read_support_format_tar(reader.get());
  ::archive_read_support_filter_gzip(reader.get());
  ::archive_read_support_filter_zstd(reader.get());
  if (::archive_read_open_filename(reader.get(), file.c_str(), archive_block_size) != ARCHIVE_OK) {
    return unreadable_archive(reader.get(), file);
  }
  ::archive_entry* entry = nullptr;
  for (std::size_t count = 0;; ++count) {
    const int status = ::archive_read_next_header(reader.get(), &entry);
    if (status == ARCHIVE_EOF) break;
    if (status != ARCHIVE_OK && status != ARCHIVE_WARN) return unreadable_archive(reader.get(), file);
    if (count == max_archive_entries) {
      return make_error(
          ErrorCode::too_many, Subject::file,
          fmt::format("{}: the archive has more than {} entries; unpack it with tar and import the directory", file,
                      max_archive_entries));
    }
    const char* path = ::archive_entry_pathname(entry);
    std::string_view name = path != nullptr ? path : "";
    if (name.starts_with("./")) name.remove_prefix(2);
    const bool regular = ::archive_entry_filetype(entry) == AE_IFREG && ::archive_entry_hardlink(entry) == nullptr;
    if (!regular || !is_layout_file(name)) continue;
    const auto size = static_cast<std::uint64_t>(::archive_entry_size(entry));
    HANSA_CHECK(unpack_entry(reader.get(), file, directory_ + "/" + std::string(name), size));
  }
  if (std::filesystem::exists(directory_ + "/oci-layout", error)) return {};
  return make_error(ErrorCode::unsupported, Subject::file,
                    file +
                        ": the archive holds no OCI layout; export the image with `podman save --format oci-archive`, "
                        "or convert a docker-archive with `skopeo copy docker-archive:FILE oci:DIR:TAG`");
}

}  // namespace hansa::importer
