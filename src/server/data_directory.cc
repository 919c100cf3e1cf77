#include "server/data_directory.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "meta/sqlite/store.h"
#include "importer/import.h"

namespace hansa::server {
namespace {

namespace fs = std::filesystem;

constexpr std::array own_directories = {"blobs", "cluster", "etcd", "quarantine", "staging", "trash"};
constexpr std::array own_files = {"imported", "reserve"};

Error name_taken(const fs::path& path) {
  const std::string root = path.parent_path().string();
  return make_error(ErrorCode::exists, Subject::file,
                    path.string() +
                        " holds images of another registry, and Hansa keeps files of its own under this "
                        "name. Nothing was changed. Take the images into another directory: set "
                        "storage.rootDirectory to a new one and run hansa import " +
                        root + " CONFIG");
}

}  // namespace

std::string user_name(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> text{};
  if (::getpwuid_r(user, &entry, text.data(), text.size(), &found) == 0 && found != nullptr) return entry.pw_name;
  return "#" + std::to_string(user);
}

std::string user_beside_root(const std::string& root) {
  if (::geteuid() != 0) return {};
  struct stat info{};
  // Each start writes disk.json anew: root's server may use a directory that was another's.
  const bool known = ::stat((root + "/disk.json").c_str(), &info) == 0 || ::stat(root.c_str(), &info) == 0;
  return known && info.st_uid != 0 ? user_name(info.st_uid) : std::string();
}

Result<void> refuse_root(const std::string& root) {
  const std::string user = user_beside_root(root);
  // A user without a name is none of this machine: it is a container's, and so is root here.
  if (user.empty() || user.starts_with('#')) return {};
  return make_error(ErrorCode::denied, Subject::file,
                    root + " belongs to the user " + user +
                        ", whose server could not read what root writes there. Run this as that user: sudo -u " + user +
                        " hansa ...");
}

Result<void> refuse_own_names(const std::string& root) {
  const fs::path directory(root);
  std::error_code ignored;
  // What was taken in is not needed any more.
  if (fs::is_regular_file(directory / import_marker, ignored)) return {};
  for (const char* name : own_directories) {
    if (fs::exists(directory / name / "oci-layout", ignored)) return name_taken(directory / name);
  }
  for (const char* name : own_files) {
    if (fs::is_directory(directory / name, ignored)) return name_taken(directory / name);
  }
  return {};
}

Result<void> refuse_registry(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& root) {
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
                        " holds images of a registry of its own, which a cluster that it joins would not know, and "
                        "remove. Found the cluster on this machine (hansa cluster init), or start here with "
                        "another storage.rootDirectory and copy the images into the cluster (skopeo sync)");
}

}  // namespace hansa::server
