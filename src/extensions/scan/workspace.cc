#include "extensions/scan/workspace.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/io/directory_tree.h"
#include "base/io/disk.h"
#include "base/io/wait.h"
#include "base/tar/reader.h"
#include "catalog/internal_repository.h"
#include "extensions/scan/database_format.h"
#include "extensions/scan/trivy.h"

namespace hansa::scan {
namespace {

// DatabaseArchive unpacks the two files of a trivy database in short steps. It ignores all other entries, and uses no
// name from the archive as a path.
//
// Thread safety: one caller at a time. step() blocks.

class DatabaseArchive {
 public:
  // `file` is a gzipped tar archive, and `directory` receives the files.
  DatabaseArchive(io::Disk& disk, DatabaseKind kind, std::string file, std::string directory);

  // Returns true when the files are complete and synced. Fails with ErrorCode::invalid for a malformed archive.
  Result<bool> step();

 private:
  Result<std::size_t> read_file(Bytes out);
  Result<bool> begin_entry();  // Returns false at the end of the archive.

  io::Disk& disk_;
  const DatabaseFormat format_;
  const std::string file_;
  const std::string directory_;
  std::unique_ptr<io::File> in_;
  std::uint64_t position_ = 0;  // In `in_`.
  tar::Reader reader_;
  bool in_entry_ = false;
  std::unique_ptr<io::File> out_;  // Null while an entry is being skipped.
  std::uint64_t offset_ = 0;       // In `out_`.
  std::vector<std::byte> buffer_;
};

constexpr std::size_t unpack_step_bytes = MiB;
constexpr std::size_t max_database_entries = 100;

// Tells a fault of the archive from one of this node's disk.
Error unpack_error(const Error& cause) {
  if (cause.code == ErrorCode::too_large) return make_error(ErrorCode::invalid, cause.message);
  if (cause.code != ErrorCode::invalid) return cause;
  return make_error(ErrorCode::invalid, "the layer is not a complete tar.gz archive: " + cause.message);
}

DatabaseArchive::DatabaseArchive(io::Disk& disk, DatabaseKind kind, std::string file, std::string directory)
    : disk_(disk),
      format_(format_of(kind)),
      file_(std::move(file)),
      directory_(std::move(directory)),
      reader_([this](Bytes out) { return read_file(out); },
              {.entries = max_database_entries, .bytes = max_database_file}),
      buffer_(unpack_step_bytes) {}

Result<std::size_t> DatabaseArchive::read_file(Bytes out) {
  if (!in_) {
    HANSA_TRY(in_, disk_.open(file_, io::OpenMode::read));
  }
  HANSA_TRY(const std::size_t count, in_->read(position_, out));
  position_ += count;
  return count;
}

Result<bool> DatabaseArchive::begin_entry() {
  const auto entry = reader_.next();
  if (!entry) return unpack_error(entry.error());
  if (!*entry) return false;
  in_entry_ = true;
  offset_ = 0;
  const std::string& name = (*entry)->path;
  if (name != format_.file && name != database_metadata_file) return true;
  HANSA_TRY(out_, disk_.open(directory_ + "/" + name, io::OpenMode::create_new));
  return true;
}

Result<bool> DatabaseArchive::step() {
  if (!in_entry_) {
    HANSA_TRY(const bool more, begin_entry());
    return !more;
  }
  const auto count = reader_.read(buffer_);
  if (!count) return unpack_error(count.error());
  const ConstBytes data(buffer_.data(), *count);
  in_entry_ = !data.empty();
  if (!out_) return false;
  if (data.empty()) {
    HANSA_RETURN_IF_ERROR(std::exchange(out_, nullptr)->sync());
    return false;
  }
  HANSA_RETURN_IF_ERROR(out_->write(offset_, data));
  out_->start_writeback(offset_, data.size());
  offset_ += data.size();
  return false;
}

constexpr std::size_t directory_id_bytes = 8;
constexpr std::size_t copy_step_bytes = MiB;
constexpr io::Duration max_prepare_wait = std::chrono::hours(1);

struct FileHead {
  std::string bytes;
  std::uint64_t size = 0;  // Of the whole file.
};

Result<FileHead> read_head(io::Disk& disk, const std::string& directory, std::string_view name) {
  const auto file = disk.open(directory + "/" + std::string(name), io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) {
    return make_error(ErrorCode::invalid, "the archive has no file " + std::string(name));
  }
  if (!file) return file.error();
  FileHead head{.bytes = std::string(database_head_bytes, '\0')};
  HANSA_TRY(const std::size_t count, (*file)->read(0, std::as_writable_bytes(std::span(head.bytes))));
  head.bytes.resize(count);
  HANSA_TRY(head.size, (*file)->size());
  return head;
}

Result<std::string> inspect_database(io::Disk& disk, DatabaseKind kind, const std::string& directory) {
  HANSA_TRY(const FileHead metadata, read_head(disk, directory, database_metadata_file));
  HANSA_TRY(const FileHead file, read_head(disk, directory, format_of(kind).file));
  return check_database(kind, metadata.bytes, file.bytes, file.size);
}

io::Task<Result<void>> copy_blob_to_file(const Ports& ports, oci::Digest digest, std::string path) {
  const oci::RepositoryName repository = catalog::internal_repository();
  HANSA_CO_TRY(const auto reader, co_await ports.plane.open(repository, digest));
  auto create = [&] { return ports.disk.open(path, io::OpenMode::create_new); };
  HANSA_CO_TRY(const auto file, co_await io::blocking(io::Pool::disk, std::move(create)));
  std::vector<std::byte> buffer(copy_step_bytes);
  const io::TaskContext& context = co_await io::current_context();
  for (std::uint64_t offset = 0; offset < reader->size();) {
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled while copying a database");
    HANSA_CO_TRY(const std::size_t count, co_await reader->read(offset, buffer));
    if (count == 0) co_return make_error(ErrorCode::corrupt, digest.text() + " is truncated");
    auto write = [&] { return file->write(offset, ConstBytes(buffer).first(count)); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(write)));
    offset += count;
  }
  co_return {};
}

}  // namespace

Workspace::Workspace(const Ports& ports, std::string root)
    : ports_(ports), databases_(root + "/databases"), runs_(std::move(root) + "/runs") {}

Result<void> Workspace::clear() {
  HANSA_RETURN_IF_ERROR(io::remove_tree(ports_.disk, runs_));
  // A full disk must not prevent the start. The directory is created again before each use.
  const auto made = ports_.disk.make_directories(databases_);
  return !made && made.error().code == ErrorCode::out_of_space ? Result<void>() : made;
}

io::Task<Result<std::string>> Workspace::make_directory() {
  std::string directory = runs_ + "/" + ports_.random.hex(directory_id_bytes);
  auto make = [&] { return ports_.disk.make_directories(directory); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(make)));
  co_return directory;
}

io::Task<Result<std::string>> Workspace::install(DatabaseKind kind, oci::Digest archive) {
  auto inspect = [&] { return inspect_database(ports_.disk, kind, databases_ + "/" + archive.hex()); };
  auto updated_at = co_await io::blocking(io::Pool::disk, std::move(inspect));
  if (updated_at) co_return updated_at;
  HANSA_CO_TRY(const std::string scratch, co_await make_directory());
  updated_at = co_await unpack(kind, archive, scratch);
  co_await remove(scratch);
  co_return updated_at;
}

io::Task<Result<std::string>> Workspace::unpack(DatabaseKind kind, oci::Digest archive, std::string scratch) {
  io::Disk& disk = ports_.disk;
  const std::string files = scratch + "/files";
  HANSA_CO_RETURN_IF_ERROR(co_await copy_blob_to_file(ports_, archive, scratch + "/archive"));
  auto make = [&] { return disk.make_directories(files); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(make)));
  DatabaseArchive reader(disk, kind, scratch + "/archive", files);
  auto step = [&reader] { return reader.step(); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::maintenance, std::move(step)));
  auto publish = [&]() -> Result<std::string> {
    HANSA_TRY(std::string updated_at, inspect_database(disk, kind, files));
    const std::string target = databases_ + "/" + archive.hex();
    HANSA_RETURN_IF_ERROR(disk.make_directories(databases_));
    HANSA_RETURN_IF_ERROR(io::remove_tree(disk, target));
    HANSA_RETURN_IF_ERROR(disk.rename(files, target));
    return updated_at;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(publish));
}

io::Task<Result<void>> Workspace::link_database(DatabaseKind kind, std::optional<DatabaseVersion> version,
                                                std::string directory) {
  if (!version) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await install(kind, version->archive.digest));
  auto link = [&]() -> Result<void> {
    const DatabaseFormat format = format_of(kind);
    const std::string from = databases_ + "/" + version->archive.digest.hex();
    const std::string to = directory + "/" + std::string(trivy_cache) + "/" + std::string(format.directory);
    HANSA_RETURN_IF_ERROR(ports_.disk.make_directories(to));
    for (const std::string_view name : {format.file, database_metadata_file}) {
      HANSA_RETURN_IF_ERROR(ports_.disk.link(from + "/" + std::string(name), to + "/" + std::string(name)));
    }
    return {};
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(link));
}

Result<void> Workspace::remove_databases_except(const Databases& databases) {
  HANSA_RETURN_IF_ERROR(ports_.disk.make_directories(databases_));
  HANSA_TRY(const auto entries, ports_.disk.list(databases_));
  for (const io::DirectoryEntry& entry : entries) {
    const auto is = [&entry](const auto& version) { return version && version->archive.digest.hex() == entry.name; };
    if (is(databases.vulnerabilities) || is(databases.java)) continue;
    HANSA_RETURN_IF_ERROR(io::remove_tree(ports_.disk, databases_ + "/" + entry.name));
  }
  return {};
}

io::Task<Result<void>> Workspace::keep_only(Databases databases) {
  HANSA_CO_TRY(const auto permit, co_await preparing_.take(max_prepare_wait));
  auto prune = [&] { return remove_databases_except(databases); };
  co_return co_await io::blocking(io::Pool::disk, std::move(prune));
}

io::Task<Result<std::string>> Workspace::prepare(Databases databases) {
  HANSA_CO_TRY(const auto permit, co_await preparing_.take(max_prepare_wait));
  if (prepared_ != databases.fingerprint()) {
    auto prune = [&] { return remove_databases_except(databases); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(prune)));
    prepared_ = databases.fingerprint();
  }
  HANSA_CO_TRY(std::string directory, co_await make_directory());
  auto linked = co_await link_database(DatabaseKind::vulnerabilities, databases.vulnerabilities, directory);
  if (linked) linked = co_await link_database(DatabaseKind::java, databases.java, directory);
  if (linked) co_return directory;
  co_await remove(directory);
  co_return std::move(linked).error();
}

io::Task<Result<void>> Workspace::write_file(std::string path, std::string_view content) {
  auto write = [&]() -> Result<void> {
    HANSA_TRY(const auto file, ports_.disk.open(path, io::OpenMode::create_new));
    return file->write(0, as_bytes(content));
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(write));
}

io::Task<void> Workspace::remove(std::string directory) {
  auto remove_all = [&] { return io::remove_tree(ports_.disk, directory); };
  if (const auto removed = co_await io::blocking(io::Pool::disk, std::move(remove_all)); !removed) {
    ports_.log.warn("failed to remove a directory of the scanner",
                    {{"path", directory}, {"error", removed.error().message}});
  }
}

}  // namespace hansa::scan
