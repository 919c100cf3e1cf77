#include "node/data_directory.h"

#include "io/wait.h"
#include "node/reserve.h"
#include "oci/digest.h"

namespace hansa::node {

Result<void> DataDirectory::lock() {
  HANSA_CHECK(disk_.make_directories(settings_.root));
  HANSA_TRY(lock_, disk_.lock(settings_.root));
  return {};
}

void DataDirectory::unlock() {
  const MutexLock guard(mutex_);
  database_.reset();
  lock_.reset();
}

// Whether the file that was there still has a name. A member of a cluster does not use the one of before it was one.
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
  constexpr std::size_t digits = 2;  // of a digest, as blob/disk divides them; zot's repositories may lie here as well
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
                            " holds blobs, and there is no hansa.db that says what they are: a new registry would "
                            "remove them all. Put the whole backup back, hansa.db and disk.json too; or, to begin with "
                            "an empty registry, move the directory away");
    }
  }
  return {};
}

void DataDirectory::use_reserve() {
  reserve_gone_ = node::use_reserve(disk_, log_, settings_.root, settings_.reserve);
}

bool DataDirectory::in_place() const {
  if (!lock_ || (lock_->in_place() && has_database())) return true;
  log_.error(
      "another directory or hansa.db lies in the place of the one in use (mounted late? a backup restored?); ending at "
      "once",
      {{"root", settings_.root}});
  if (settings_.displaced) settings_.displaced();
  return false;
}

Result<void> DataDirectory::check() const {
  if (in_place()) return {};
  return make_error(ErrorCode::conflict, Subject::file, settings_.root + " is another directory than at the start");
}

io::Task<void> DataDirectory::watch() {
  constexpr io::Duration look_again = std::chrono::seconds(5);
  while (true) {
    auto look = [this]() -> Result<void> {
      if (!in_place() || settings_.reserve == 0 || reserve_gone_) return {};
      return keep_reserve(disk_, settings_.root, settings_.reserve);
    };
    const auto kept = co_await io::blocking(io::Pool::upkeep, std::move(look));
    if (!kept) log_.warn("no space can be kept for a start", {{"error", kept.error().message}});
    auto slept = co_await io::sleep_for(look_again);
    if (!slept) co_return;
  }
}

void DataDirectory::leave_empty_log() {
  // Not emptied: where SQLite could not copy all of it into the database, it is still there and needed.
  auto made = disk_.open(settings_.root + "/hansa.db-wal", io::OpenMode::create);
  const auto synced = made ? disk_.sync_directory(settings_.root) : Result<void>(made.error());
  if (!synced) log_.warn("no empty hansa.db-wal could be left for backups", {{"error", synced.error().message}});
}

}  // namespace hansa::node
