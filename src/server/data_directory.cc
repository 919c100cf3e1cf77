#include "server/data_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "importer/import.h"
#include "io/asio/user_name.h"
#include "meta/sqlite/store.h"

namespace hansa::server {
namespace {

namespace fs = std::filesystem;

constexpr std::array own_directories = {"blobs", "cluster", "etcd", "quarantine", "staging", "trash"};
constexpr std::array own_files = {"imported", "reserve"};

Error name_taken(const fs::path& path) {
  const std::string root = path.parent_path().string();
  return make_error(ErrorCode::exists, Subject::file,
                    path.string() +
                        " contains images of another registry, but Hansa needs this name for its own files. Nothing "
                        "was changed. Set storage.rootDirectory to a new directory and run hansa import " +
                        root + " CONFIG");
}

}  // namespace

std::string foreign_owner(const std::string& root) {
  if (::geteuid() != 0) return {};
  struct stat info{};
  // Every start rewrites disk.json, so its owner is the user who last ran the server, even if the directory has another
  // owner.
  const bool known = ::stat((root + "/disk.json").c_str(), &info) == 0 || ::stat(root.c_str(), &info) == 0;
  return known && info.st_uid != 0 ? io::asio::user_name(info.st_uid) : std::string();
}

Result<void> check_not_root(const std::string& root) {
  const std::string user = foreign_owner(root);
  // A user id without a name suggests a container, where running as root is normal.
  if (user.empty() || user.starts_with('#')) return {};
  return make_error(
      ErrorCode::denied, Subject::file,
      root + " belongs to the user " + user +
          ", whose server could not read files that root creates. Run the command as that user: sudo -u " + user +
          " hansa ...");
}

Result<void> check_reserved_names(const std::string& root) {
  const fs::path directory(root);
  std::error_code ignored;
  // The originals are no longer needed once they have been imported.
  if (fs::is_regular_file(directory / importer::import_marker, ignored)) return {};
  for (const char* name : own_directories) {
    if (fs::exists(directory / name / "oci-layout", ignored)) return name_taken(directory / name);
  }
  for (const char* name : own_files) {
    if (fs::is_directory(directory / name, ignored)) return name_taken(directory / name);
  }
  return {};
}

Result<void> check_no_local_images(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& root) {
  const std::string database = root + "/hansa.db";
  if (!disk.info(database)) return {};
  meta::sqlite::StoreOptions options;
  options.database.path = database;
  HANSA_TRY(const auto store, meta::sqlite::Store::open(disk, clock, log, std::move(options), {}));
  bool has_images = false;
  {
    HANSA_TRY(const auto view, store->snapshot());
    HANSA_TRY(const auto repositories, view->range("repo/", "", 1));
    has_images = !repositories.empty();
  }
  store->close();
  if (!has_images) return {};
  return make_error(ErrorCode::exists, Subject::file,
                    database +
                        " contains the images of a single-node registry, which would be deleted after joining a "
                        "cluster. Create the cluster on this machine (hansa cluster init), or use another "
                        "storage.rootDirectory and copy the images into the cluster (skopeo sync)");
}

}  // namespace hansa::server
