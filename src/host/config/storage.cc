#include "host/config/storage.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "base/oci/name.h"
#include "host/config/storage_driver.h"
#include "host/config/units.h"
#include "registry/maintenance/options.h"

namespace hansa::config {
namespace {

constexpr std::uint64_t min_cache_size = 16 * MiB;

std::optional<maintenance::TimeWindow> read_gc_window(const Section& in) {
  constexpr std::string_view key = "storage.gcTimeWindow";
  const std::string text = in.text(key);
  if (text.empty()) return std::nullopt;
  const auto window = maintenance::parse_time_window(text);
  if (!window) in.error(key, "must be two different times in UTC like \"22:00-06:00\", not \"" + text + "\"");
  return window;
}

void warn_without_gc(const Section& in, const std::string& section) {
  const std::string what = "has no effect while " + section + ".gc is false; set that to true, or remove this key";
  for (const char* key : {"storage.gcDelay", "storage.gcInterval"}) {
    if (in.has(key) && in.duration(key) != io::Duration::zero()) in.warn(key, what);
  }
  if (!in.text("storage.gcTimeWindow").empty()) in.warn("storage.gcTimeWindow", what);
  if (in.has("storage.retention")) in.warn("storage.retention", what);
}

void read_collection(const Section& in, StoreSettings& out) {
  out.gc_delay = in.duration("storage.gcDelay");
  out.gc_interval = in.duration("storage.gcInterval");
  out.gc_window = read_gc_window(in);
  for (const char* key : {"storage.gcDelay", "storage.gcInterval"}) {
    if (in.duration(key) < io::Duration::zero()) in.error(key, "must not be negative");
  }
  if (out.gc && out.gc_interval == io::Duration::zero()) {
    in.error("storage.gcInterval", "0 (collect once) is not supported; use a duration, or set storage.gc to false");
  }
  out.retention = read_retention(in, out.gc_delay);
  const std::pair<const char*, io::Duration> graces[] = {{"storage.gcDelay", out.gc_delay},
                                                         {"storage.retention.delay", out.retention.delay}};
  for (const auto& [key, grace] : graces) {
    if (out.gc && in.has(key) && grace >= io::Duration::zero() && grace < maintenance::smallest_grace) {
      in.warn(key, "is raised to " + format_duration(maintenance::smallest_grace) +
                       "; with so short a delay, parts of an image can be collected while its push is still running");
    }
  }
  // Without this, the node would take a delay of zero to mean gcDelay.
  out.retention.delay = std::max(out.retention.delay, maintenance::smallest_grace);
}

// Reads the store whose keys `in` has under "storage". `section` is their place in the file.
void read_store(const Section& in, const std::string& section, StoreSettings& out) {
  out.gc = in.flag(in.has("storage.gc") || section == "storage" ? "storage.gc" : "storage.subPaths.*.gc");
  read_collection(in, out);
  if (!out.gc) warn_without_gc(in, section);
  out.bucket = read_storage_driver(in);
  if (out.bucket) out.bucket->section = section + ".storageDriver";
  out.hydrate_blobs = in.flag("storage.hydrateBlobOnRead");
  out.redirect_blob_url = in.flag("storage.redirectBlobURL");
  if (out.redirect_blob_url && !in.has("storage.storageDriver")) {
    in.error("storage.redirectBlobURL", "needs a bucket; set " + section + ".storageDriver, or remove it");
  }
  if (!out.redirect_blob_url && !in.text("storage.storageDriver.redirectendpoint").empty()) {
    in.warn("storage.storageDriver.redirectendpoint", "has no effect while " + section + ".redirectBlobURL is false");
  }
}

// Appends messages about keys under "storage" to `out` as messages about the same keys under `section`.
void append_relocated(const std::vector<std::string>& messages, const std::string& section,
                      std::vector<std::string>& out) {
  for (const auto& message : messages) out.push_back(section + message.substr(std::string_view("storage").size()));
}

SubPath read_sub_path(const std::string& route, const Value& value, const std::string& data_directory,
                      Problems& problems) {
  const std::string section = "storage.subPaths." + route;
  if (route.rfind('/') != 0 || !oci::RepositoryName::parse(route.substr(1))) {
    problems.error(section, "must be named by / and the first component of repository names, such as /team");
  }
  // The keys of a sub-path have the types and defaults of those under "storage", so the same code reads them.
  const Value tree{.kind = Value::Kind::map, .text = {}, .items = {}, .fields = {{"storage", value}}};
  Problems own;
  const Section in(tree, own);
  SubPath out;
  out.route = route;
  read_store(in, section, out);
  if (in.has("storage.cacheDriver")) {
    own.warn("storage.cacheDriver", "has no effect, because all stores share the metadata of the default store");
  }
  if (!out.bucket) out.zot_root = absolute_directory(in.text("storage.rootDirectory"));
  if (!out.zot_root.empty() && out.zot_root != data_directory) {
    own.warn("storage.rootDirectory",
             "is only read once, to import zot's images; the blobs of all routes are stored in " + data_directory +
                 ", which needs the space for them");
  }
  append_relocated(own.errors, section, problems.errors);
  append_relocated(own.warnings, section, problems.warnings);
  return out;
}

// Garbage collection of a store deletes the objects in its directory that it has no record of.
void check_stores_are_separate(const Storage& storage, Problems& problems) {
  std::vector<const object_store::Settings*> earlier;
  if (storage.bucket) earlier.push_back(&*storage.bucket);
  for (const SubPath& store : storage.sub_paths) {
    if (!store.bucket) continue;
    for (const auto* other : earlier) {
      if (!stores_overlap(*store.bucket, *other)) continue;
      problems.error(store.bucket->section + ".rootdirectory",
                     "overlaps that of " + other->section + " in the same bucket; give each store its own directory");
    }
    earlier.push_back(&*store.bucket);
  }
}

// A sub-path inherits no policy, as in zot, which a pattern with its name suggests otherwise.
void warn_about_hidden_policies(const Storage& storage, Problems& problems) {
  const auto& policies = storage.retention.rules.policies;
  for (const SubPath& store : storage.sub_paths) {
    if (store.route.empty()) continue;  // That is an error of its own.
    const std::string prefix = store.route.substr(1) + "/";
    const auto reaches = [&](const oci::Glob& glob) {
      return glob.text().starts_with(prefix) || (glob.matches(prefix + "x") && store.retention.rules.policies.empty());
    };
    for (std::size_t i = 0; i < policies.size(); ++i) {
      if (std::ranges::none_of(policies[i].repositories, reaches)) continue;
      problems.warn(fmt::format("storage.retention.policies[{}]", i),
                    "does not apply to the repositories below " + prefix + "; give storage.subPaths." + store.route +
                        " a retention of its own, and \"gc\": true");
    }
  }
}

void read_sub_paths(const Section& in, Storage& out) {
  constexpr std::string_view key = "storage.subPaths";
  const Value* routes = in.find(key);
  if (routes == nullptr || routes->fields.empty()) return;
  const auto differs = [&in](const Value::Field& route) {
    return (route.value.find("storageDriver") != nullptr) != in.has("storage.storageDriver");
  };
  if (std::ranges::any_of(routes->fields, differs)) {
    in.error(key,
             "cannot mix local disks and buckets; give a storageDriver either to storage and to each sub-path, "
             "or to none of them");
    return;
  }
  if (routes->fields.size() > max_sub_paths) {
    in.error(key, fmt::format("may have at most {} entries", max_sub_paths));
    return;
  }
  const std::string data_directory = absolute_directory(in.text("storage.rootDirectory"));
  for (const auto& [route, value] : routes->fields) {
    out.sub_paths.push_back(read_sub_path(route, value, data_directory, in.problems()));
  }
  std::ranges::sort(out.sub_paths, {}, &SubPath::route);
  check_stores_are_separate(out, in.problems());
  warn_about_hidden_policies(out, in.problems());
}

std::uint64_t read_cache_size(const Section& in) {
  constexpr std::string_view key = "storage.cacheSize";
  if (in.has(key) && !in.has("storage.storageDriver") && in.text("role") != "cache")
    in.warn(key, "has no effect without storage.storageDriver");
  const auto size = parse_size(in.text(key));
  if (size && *size >= min_cache_size) return *size;
  in.error(key, "must be a size like \"10GiB\" of at least 16MiB, not \"" + in.text(key) + "\"");
  return default_cache_size;
}

}  // namespace

std::string absolute_directory(const std::string& path) {
  if (path.empty()) return path;
  std::string directory = std::filesystem::absolute(path).lexically_normal().string();
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  return directory;
}

Storage read_storage(const Section& in) {
  Storage out;
  read_store(in, "storage", out);
  out.verify_every = in.duration("storage.verifyEvery");
  if (out.verify_every < io::Duration::zero()) in.error("storage.verifyEvery", "must not be negative");
  out.cache_size = read_cache_size(in);
  CacheDriver driver = read_cache_driver(in);
  out.dynamodb = std::move(driver.dynamodb);
  out.redis = std::move(driver.redis);
  read_sub_paths(in, out);
  return out;
}

}  // namespace hansa::config
