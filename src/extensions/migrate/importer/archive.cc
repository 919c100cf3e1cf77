#include "extensions/migrate/importer/archive.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <vector>

#include "base/oci/digest.h"
#include "base/tar/reader.h"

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

struct StreamCloser {
  void operator()(std::FILE* stream) const { std::fclose(stream); }
};
using Stream = std::unique_ptr<std::FILE, StreamCloser>;

Error unreadable_archive(const Error& cause, const std::string& file) {
  const char* advice = cause.code == ErrorCode::too_large
                           ? "; unpack it with tar and import the directory"
                           : "; import a complete OCI archive or the directory of an OCI layout";
  return make_error(cause.code, Subject::file, file + ": failed to read the tar archive: " + cause.message + advice);
}

// Writes the reader's current entry to `target`.
Result<void> unpack_entry(tar::Reader& reader, const std::string& file, const std::filesystem::path& target,
                          std::uint64_t size) {
  std::error_code error;
  std::filesystem::create_directories(target.parent_path(), error);
  if (error) return errno_error(error.value(), "create " + target.parent_path().string());
  const auto space = std::filesystem::space(target.parent_path(), error);
  if (!error && space.available < size + unpack_reserve) {
    return make_error(ErrorCode::out_of_space, Subject::file,
                      file + ": the archive does not fit into the data directory; free up space and try again");
  }
  const Stream out(std::fopen(target.c_str(), "we"));
  if (!out || ::fchmod(::fileno(out.get()), 0600) != 0) return errno_error(errno, "create " + target.string());
  std::vector<std::byte> block(std::min<std::uint64_t>(size, archive_block_size));
  while (true) {
    const auto count = reader.read(block);
    if (!count) return unreadable_archive(count.error(), file);
    if (*count == 0) break;
    if (std::fwrite(block.data(), 1, *count, out.get()) != *count)
      return errno_error(errno, "write " + target.string());
  }
  if (std::fflush(out.get()) != 0 || ::fsync(::fileno(out.get())) != 0)
    return errno_error(errno, "sync " + target.string());
  return {};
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
  const Stream in(std::fopen(file.c_str(), "re"));
  if (!in) return errno_error(errno, "open " + file);
  const auto source = [&in](Bytes out) -> Result<std::size_t> {
    const std::size_t count = std::fread(out.data(), 1, out.size(), in.get());
    if (std::ferror(in.get()) != 0) return errno_error(errno, "read");
    return count;
  };
  tar::Reader reader(source, {.entries = max_archive_entries, .bytes = max_archive_bytes});
  while (true) {
    const auto next = reader.next();
    if (!next) return unreadable_archive(next.error(), file);
    if (!*next) break;
    const tar::Entry& entry = **next;
    if (!entry.is_regular_file || !is_layout_file(entry.path)) continue;
    HANSA_RETURN_IF_ERROR(unpack_entry(reader, file, directory_ + "/" + entry.path, entry.size));
  }
  if (std::filesystem::exists(directory_ + "/oci-layout", error)) return {};
  return make_error(ErrorCode::unsupported, Subject::file,
                    file +
                        ": the archive holds no OCI layout; export the image with `podman save --format oci-archive`, "
                        "or convert a docker-archive with `skopeo copy docker-archive:FILE oci:DIR:TAG`");
}

}  // namespace hansa::importer
