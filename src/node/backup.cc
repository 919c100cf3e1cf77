#include "node/backup.h"

#include "io/wait.h"

namespace hansa::node {
namespace {

constexpr std::string_view unfinished = ".hansa-unfinished";  // behind the directory's name until all is in it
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

// The metadata first: all that they name is there still when the bytes are linked, for nothing is collected meanwhile.
Result<void> begin(const BackupParts& parts, const std::string& directory, const std::string& made) {
  const auto there = parts.disk.info(directory);
  if (there) return make_error(ErrorCode::exists, Subject::file, directory + " is there already; name a new directory");
  if (there.error().code != ErrorCode::not_found) return there.error();
  HANSA_CHECK(remove_tree(parts.disk, made));
  HANSA_CHECK(parts.disk.make_directories(made));
  // Of all links the cheapest to try; replaced in the end.
  const auto linked = parts.disk.link(parts.root + identity_name, made + identity_name);
  if (!linked && linked.error().code == ErrorCode::io) {
    return make_error(ErrorCode::unsupported, Subject::file,
                      directory + " must be on the file system of the data, " + parts.root +
                          ", for their bytes are linked and not copied (" + linked.error().message +
                          "); copy it elsewhere from there");
  }
  HANSA_CHECK(linked);
  return parts.store->copy_to(made + database_name);
}

Result<void> end(const BackupParts& parts, const std::string& directory, const std::string& made) {
  Identity identity = parts.identity;
  identity.unchecked = true;  // whoever starts on it does so after copying it, or after a disk broke
  identity.measured_ms = 0;
  HANSA_CHECK(write_identity(parts.disk, made, identity));
  // It replaces the log of a crash, should somebody lay the backup over a directory.
  HANSA_TRY(const auto log, parts.disk.open(made + database_name + "-wal", io::OpenMode::create));
  HANSA_CHECK(parts.disk.sync_directory(made));
  HANSA_CHECK(parts.disk.rename(made, directory));
  const std::size_t slash = directory.rfind('/');
  auto synced = parts.disk.sync_directory(slash == 0 ? "/" : directory.substr(0, slash));
  if (!synced) HANSA_CHECK(parts.disk.rename(directory, made));  // a name that may go again is no backup
  return synced;
}

io::Task<Result<std::uint64_t>> fill(const BackupParts& parts, const std::string& directory, const std::string& made) {
  auto first = [&] { return begin(parts, directory, made); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::metadata, std::move(first)));
  HANSA_CO_TRY(const std::uint64_t blobs, co_await parts.blobs.link_all(made));
  auto last = [&] { return end(parts, directory, made); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::upkeep, std::move(last)));
  co_return blobs;
}

}  // namespace

io::Task<Result<std::uint64_t>> back_up(BackupParts parts, std::string directory) {
  if (parts.store == nullptr) {
    co_return make_error(ErrorCode::unsupported,
                         "each member of a cluster has all bytes; back up the metadata: hansa cluster backup FILE");
  }
  // Held to the end, so that one backup is made at a time.
  HANSA_CO_TRY(const auto pause, co_await parts.upkeep.pause_collection());
  const std::string made = directory + std::string(unfinished);
  auto blobs = co_await fill(parts, directory, made);
  if (blobs) co_return blobs;
  if (blobs.error().code == ErrorCode::cancelled) {
    parts.log.warn("a backup was broken off; the next one into this directory, or you, may remove it", {{"path", made}});
    co_return blobs;
  }
  auto clean = [&] { return remove_tree(parts.disk, made); };
  const auto removed = co_await io::blocking(io::Pool::upkeep, std::move(clean));
  if (!removed) parts.log.warn("what a failed backup left stays", {{"path", made}, {"error", removed.error().message}});
  co_return blobs;
}

}  // namespace hansa::node
