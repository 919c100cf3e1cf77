#include "node/backup.h"

#include "io/wait.h"

namespace hansa::node {
namespace {

// Appended to the directory name until the backup is complete.
constexpr std::string_view unfinished_suffix = ".hansa-unfinished";
constexpr const char* identity_name = "/disk.json";
constexpr const char* database_name = "/hansa.db";

Result<void> remove_tree(io::Disk& disk, const std::string& path) {
  const auto entries = disk.list(path);
  if (!entries && entries.error().code == ErrorCode::not_found) return {};
  if (!entries) return entries.error();
  for (const auto& entry : *entries) {
    const std::string below = path + "/" + entry.name;
    HANSA_CHECK(entry.directory ? remove_tree(disk, below) : disk.remove(below));
  }
  return disk.remove(path);
}

// Copies the metadata first. Garbage collection is paused, so every blob that the copy references still exists when the
// blobs are linked.
Result<void> copy_metadata(const BackupParts& parts, const std::string& directory, const std::string& staging) {
  const auto existing = parts.disk.info(directory);
  if (existing)
    return make_error(ErrorCode::exists, Subject::file, directory + " already exists; choose a new directory");
  if (existing.error().code != ErrorCode::not_found) return existing.error();
  HANSA_CHECK(remove_tree(parts.disk, staging));
  HANSA_CHECK(parts.disk.make_directories(staging));
  // Tests cheaply whether hard links work. The file is replaced at the end.
  const auto linked = parts.disk.link(parts.root + identity_name, staging + identity_name);
  if (!linked && linked.error().code == ErrorCode::io) {
    return make_error(ErrorCode::unsupported, Subject::file,
                      directory + " must be on the same file system as " + parts.root +
                          ", because blobs are hard-linked rather than copied (" + linked.error().message +
                          "); copy the finished backup elsewhere afterwards");
  }
  HANSA_CHECK(linked);
  return parts.store->copy_to(staging + database_name);
}

Result<void> publish_backup(const BackupParts& parts, const std::string& directory, const std::string& staging) {
  Identity identity = parts.identity;
  // The backup will be used after being copied or after a disk failure, so its blobs must be verified.
  identity.unchecked = true;
  identity.measured_ms = 0;
  HANSA_CHECK(write_identity(parts.disk, staging, identity));
  // If the backup is copied over a data directory, this empty WAL replaces any that a crash left there.
  HANSA_TRY(const auto log, parts.disk.open(staging + database_name + "-wal", io::OpenMode::create));
  HANSA_CHECK(parts.disk.sync_directory(staging));
  HANSA_CHECK(parts.disk.rename(staging, directory));
  const std::size_t slash = directory.rfind('/');
  auto synced = parts.disk.sync_directory(slash == 0 ? "/" : directory.substr(0, slash));
  // A backup whose name is not durable must not look complete.
  if (!synced) HANSA_CHECK(parts.disk.rename(directory, staging));
  return synced;
}

io::Task<Result<std::uint64_t>> write_backup(const BackupParts& parts, const std::string& directory,
                                             const std::string& staging) {
  auto first = [&] { return copy_metadata(parts, directory, staging); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::metadata, std::move(first)));
  HANSA_CO_TRY(const std::uint64_t blobs, co_await parts.blobs.link_all(staging));
  auto last = [&] { return publish_backup(parts, directory, staging); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::maintenance, std::move(last)));
  co_return blobs;
}

}  // namespace

io::Task<Result<std::uint64_t>> back_up(BackupParts parts, std::string directory) {
  if (parts.store == nullptr) {
    co_return make_error(
        ErrorCode::unsupported,
        "every cluster member stores all blobs, so only the metadata needs a backup; run: hansa cluster backup FILE");
  }
  // Holding the pause until the end also prevents concurrent backups.
  HANSA_CO_TRY(const auto pause, co_await parts.collection_lock.acquire());
  const std::string staging = directory + std::string(unfinished_suffix);
  auto blobs = co_await write_backup(parts, directory, staging);
  if (blobs) co_return blobs;
  if (blobs.error().code == ErrorCode::cancelled) {
    parts.log.warn(
        "backup cancelled; the partial directory can be deleted, and the next backup to the same path replaces it",
        {{"path", staging}});
    co_return blobs;
  }
  auto clean = [&] { return remove_tree(parts.disk, staging); };
  const auto removed = co_await io::blocking(io::Pool::maintenance, std::move(clean));
  if (!removed)
    parts.log.warn("failed to remove the partial directory of a failed backup",
                   {{"path", staging}, {"error", removed.error().message}});
  co_return blobs;
}

}  // namespace hansa::node
