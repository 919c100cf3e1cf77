#include "host/server/data_directory.h"

#include <fmt/core.h>

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "base/io/asio/user_name.h"
#include "base/oci/import_marker.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/key_names.h"
#include "host/node/identity.h"
#include "store/meta/sqlite/store.h"

namespace hansa::server {
namespace {

namespace fs = std::filesystem;

constexpr std::array own_directories = {"blobs", "cluster", "etcd", "quarantine", "staging", "trash"};
constexpr std::array own_files = {"imported", "reserve"};
constexpr std::string_view bucket_nodes = "/_hansa";  // No repository of zot can have this name.
// What a node with local storage leaves. A crash during the first start may leave only some of them.
constexpr std::array disk_registry_files = {"hansa.db", "disk.json", "cluster/cluster.json"};

Error name_taken(const fs::path& path) {
  const std::string root = path.parent_path().string();
  return make_error(ErrorCode::exists, Subject::file,
                    path.string() +
                        " contains images of another registry, but Hansa needs this name for its own files. Nothing "
                        "was changed. Set storage.rootDirectory to a new directory and run hansa import " +
                        root + " CONFIG");
}

// Returns the name of a file that shows that a member has used `root`, or an empty string.
Result<std::string> sign_of_member(io::Disk& disk, const std::string& root) {
  const auto has = [&](const char* name) { return disk.info(root + "/" + name).has_value(); };
  if (has("cluster/cluster.json")) return std::string("cluster/cluster.json");
  if (has("disk.json")) {
    // Only members publish watermarks. Unlike the view, this file is not a cache that an operator may have deleted.
    HANSA_TRY(const auto identity, node::read_identity(disk, root));
    if (identity && identity->marks > 0) return std::string("disk.json");
  }
  return std::string(has("view.db") ? "view.db" : "");
}

}  // namespace

std::string node_directory(const config::Config& config) {
  if (!config.storage.bucket) return config.storage.root;
  return fmt::format("{}{}/{}_{}", config.storage.root, bucket_nodes, config.http.address, config.http.port);
}

std::string command_directory(const config::Config& config) {
  return config.storage.root + std::string(bucket_nodes) + "/command";
}

std::vector<std::string> bucket_directories(const std::string& root) {
  std::vector<std::string> out;
  std::error_code error;
  for (fs::directory_iterator entry(root + std::string(bucket_nodes), error);
       !error && entry != fs::directory_iterator(); entry.increment(error)) {
    out.push_back(entry->path().string());
  }
  std::ranges::sort(out);
  return out;
}

Result<void> check_data_directory(const config::Config& config) {
  const std::string& root = config.storage.root;
  std::error_code ignored;
  if (!config.storage.bucket) {
    // A node that failed to start on a bucket leaves a directory without a cache.
    const auto has_cache = [&](const std::string& directory) { return fs::exists(directory + "/cache", ignored); };
    if (std::ranges::none_of(bucket_directories(root), has_cache)) return check_reserved_names(root);
    return make_error(ErrorCode::exists, Subject::file,
                      root + " was used by a node on a bucket, but the configuration has no storage.storageDriver, " +
                          "so the registry would be empty. Add the driver; or, for a new registry on this disk, " +
                          "delete " + root + std::string(bucket_nodes) + ", which holds only caches");
  }
  for (const char* name : disk_registry_files) {
    if (!fs::exists(fs::path(root) / name, ignored)) continue;
    return make_error(
        ErrorCode::exists, Subject::file,
        root + " holds a registry on local storage (" + name +
            "), whose images would not be served with storage.storageDriver. Give the node on the " +
            "bucket another storage.rootDirectory, and move the images with hansa backup and hansa restore");
  }
  return {};
}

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
  if (fs::is_regular_file(directory / import_marker, ignored)) return {};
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
  bool restoring = false;
  {
    HANSA_TRY(const auto view, store->snapshot());
    HANSA_TRY(has_images, catalog::has_records(*view, catalog::key_name::repository));
    HANSA_TRY(restoring, catalog::has_record(*view, catalog::restore_key));
  }
  store->close();
  // etcd does not show a restore until its last step, so the machine would serve an empty registry.
  if (restoring) return catalog::unfinished_restore().with_context(database);
  if (!has_images) return {};
  return make_error(ErrorCode::exists, Subject::file,
                    database +
                        " contains the images of a single-node registry, which would be deleted after joining a "
                        "cluster. Create the cluster on this machine (hansa cluster init), or use another "
                        "storage.rootDirectory and copy the images into the cluster (skopeo sync)");
}

Result<void> check_never_member(io::Disk& disk, const std::string& root) {
  const auto sign = sign_of_member(disk, root);
  if (!sign) return explain_start(sign.error(), root);
  if (sign->empty()) return {};
  return make_error(ErrorCode::wrong_state, Subject::file,
                    root + " belongs to a member of a cluster, as " + *sign +
                        " shows, and another registry would delete its blobs; nothing was changed. Use the member's "
                        "configuration, and --join if it must join again. For a new registry, choose another "
                        "storage.rootDirectory");
}

Result<void> check_cluster_section(const config::Config& config) {
  if (config.cluster.configured) return {};
  return make_error(ErrorCode::invalid, Subject::config,
                    "a member needs a \"cluster\" section in its configuration; set cluster.node.url");
}

Error explain_start(Error error, const std::string& root) {
  std::string advice;
  switch (error.code) {
    case ErrorCode::out_of_space: advice = "; free some space on this disk"; break;
    case ErrorCode::io:
    case ErrorCode::not_found:
      advice = "; the directory must exist or be creatable, and be writable for this user (see storage.rootDirectory)";
      break;
    default: break;
  }
  error.message += advice;
  return std::move(error).with_context("failed to start on the data directory " + root);
}

}  // namespace hansa::server
