#include "host/node/data_directory.h"

#include "base/io/every.h"
#include "base/oci/digest.h"

namespace hansa::node {
namespace {

std::set<std::string> metadata_files(const std::string& root) {
  return {root + "/hansa.db", root + "/hansa.db-wal", root + "/view.db", root + "/view.db-wal",
          root + "/disk.json.new"};
}

}  // namespace

DataDirectory::DataDirectory(io::Disk& disk, Logger& log, Settings settings)
    : disk_(disk),
      log_(log),
      settings_(std::move(settings)),
      reserve_(disk, settings_.root, settings_.reserve),
      with_reserve_(with_reserve(disk, reserve_, metadata_files(settings_.root))) {}

Result<void> DataDirectory::lock() {
  HANSA_RETURN_IF_ERROR(disk_.make_directories(settings_.root));
  HANSA_TRY(lock_, disk_.lock(settings_.root));
  return {};
}

void DataDirectory::unlock() {
  const MutexLock guard(mutex_);
  database_.reset();
  lock_.reset();
}

// Returns false if the hansa.db seen earlier has been unlinked. A cluster member ignores a hansa.db left from its time
// as a single node.
bool DataDirectory::has_database() const {
  const MutexLock guard(mutex_);
  if (!database_) {
    if (disk_.info(settings_.root + "/view.db")) return true;
    auto found = disk_.open(settings_.root + "/hansa.db", io::OpenMode::read);
    if (found) database_ = *std::move(found);
    return true;
  }
  const auto names = database_->links();
  return !names || *names > 0;
}

Result<void> DataDirectory::check_new() const {
  // blob/disk shards blobs by two hex digits. Other directories here may be zot repositories.
  constexpr std::size_t digits = 2;
  const std::string blobs = settings_.root + "/blobs";
  const auto below = [this](const std::string& path) -> Result<std::vector<io::DirectoryEntry>> {
    auto entries = disk_.list(path);
    if (!entries && entries.error().code == ErrorCode::not_found) return std::vector<io::DirectoryEntry>();
    return entries;
  };
  HANSA_TRY(const auto algorithms, below(blobs));
  for (const auto& algorithm : algorithms) {
    if (!algorithm.directory || !oci::parse_algorithm(algorithm.name)) continue;
    HANSA_TRY(const auto directories, below(blobs + "/" + algorithm.name));
    for (const auto& directory : directories) {
      if (!directory.directory || directory.name.size() != digits) continue;
      const std::string path = blobs + "/" + algorithm.name + "/" + directory.name;
      HANSA_TRY(const auto files, below(path));
      if (files.empty()) continue;
      return make_error(ErrorCode::corrupt, Subject::file,
                        path +
                            " contains blobs, but there is no hansa.db that references them, so a new registry would "
                            "delete them all. Restore the complete backup, including hansa.db and disk.json; or, to "
                            "start with an empty registry, move the directory away");
    }
  }
  return {};
}

bool DataDirectory::in_place() const {
  if (!lock_ || (lock_->in_place() && has_database())) return true;
  log_.error(
      "the data directory or hansa.db was replaced while in use (by a late mount or a restored backup); exiting "
      "immediately",
      {{"path", settings_.root}});
  if (settings_.displaced) settings_.displaced();
  return false;
}

Result<void> DataDirectory::check() const {
  if (in_place()) return {};
  return make_error(ErrorCode::conflict, Subject::file, settings_.root + " was replaced after the node started");
}

io::Task<void> DataDirectory::watch() {
  constexpr io::Duration check_interval = std::chrono::seconds(5);
  const auto check_once = [this]() -> Result<void> {
    if (!in_place() || settings_.reserve == 0) return {};
    return reserve_.keep();
  };
  return io::every(io::now_and_after(check_interval),
                   [check_once] { return io::blocking(io::Pool::maintenance, check_once); },
                   {log_, LogLevel::warn,
                    "failed to create the disk space reserve; the node may be unable to delete on a full disk"});
}

void DataDirectory::leave_empty_log() {
  // An existing WAL is not truncated. It is still needed if SQLite could not checkpoint all of it.
  auto made = metadata_disk().open(settings_.root + "/hansa.db-wal", io::OpenMode::create);
  const auto synced = made ? disk_.sync_directory(settings_.root) : Result<void>(made.error());
  if (!synced)
    log_.warn("failed to create an empty hansa.db-wal for file-level backups", {{"error", synced.error().message}});
}

}  // namespace hansa::node
