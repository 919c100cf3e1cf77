#include "host/config/storage.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "base/oci/name.h"
#include "host/config/storage_driver.h"
#include "registry/maintenance/options.h"

namespace hansa::config {
namespace {

constexpr std::uint64_t min_cache_size = 16 * MiB;

std::optional<maintenance::TimeWindow> to_time_window(const Setting& key) {
  if (!key.filled()) return std::nullopt;
  const auto window = maintenance::parse_time_window(key.text());
  if (!window) key.error("must be two different times in UTC like \"22:00-06:00\", not \"" + key.text() + "\"");
  return window;
}

void warn_about_short_grace(const Setting& key, io::Duration grace) {
  if (!key.present() || grace >= maintenance::smallest_grace) return;
  key.warn("is raised to " + format_duration(maintenance::smallest_grace) +
           "; with so short a delay, parts of an image can be collected while its push is still running");
}

void read_collection(const Keys& in, bool is_default_store, StoreSettings& out) {
  constexpr io::Duration zero{};
  in.bind(out.gc, "gc", is_default_store ? "true" : "false", "Remove unreferenced content (garbage collection)");
  const Setting delay =
      in.bind(out.gc_delay, "gcDelay", "1h", "Grace period before unreferenced content is removed", not_negative);
  const Setting interval =
      in.bind(out.gc_interval, "gcInterval", "1h", "Interval between garbage collections", any_duration);
  if (out.gc_interval < zero) interval.error(not_negative.problem);
  const Setting window = in.bind(
      out.gc_window, "gcTimeWindow", "",
      "Time of day in UTC during which periodic garbage collection may start, such as 22:00-06:00", to_time_window);
  const Keys retention = in.section("retention", "Policies that decide which tags and manifests are kept");
  out.retention = {.delay = out.gc_delay, .rules = read_retention_rules(retention), .canonical = retention.canonical()};
  const Setting untagged_delay =
      retention.bind(out.retention.delay, "delay", "",
                     "Grace period before untagged manifests are removed; default: gcDelay", not_negative);
  if (out.gc) {
    interval.error_if(out.gc_interval == zero,
                      "0 (collect once) is not supported; use a duration, or set storage.gc to false");
    warn_about_short_grace(delay, out.gc_delay);
    warn_about_short_grace(untagged_delay, out.retention.delay);
  } else {
    const std::string what = "has no effect while " + in.path() + ".gc is false; set that to true, or remove this key";
    if (delay.present() && out.gc_delay != zero) delay.warn(what);
    if (interval.present() && out.gc_interval != zero) interval.warn(what);
    if (window.filled()) window.warn(what);
    if (retention.present()) retention.warn(what);
  }
  // Without this, the node would take a delay of zero to mean gcDelay.
  out.retention.delay = std::max(out.retention.delay, maintenance::smallest_grace);
}

// The keys of a store that mean different things for the default store and for a sub-path.
struct StoreKeys {
  Setting root;
  bool has_driver = false;  // Also true if storageDriver is invalid.
  CacheDriver cache_driver;
};

StoreKeys read_store(const Keys& in, bool is_default_store, StoreSettings& out) {
  const Setting root = in.declare(Type::text, "rootDirectory", "", "Data directory; required without storageDriver");
  const Setting dedupe =
      in.accept(Type::boolean, "dedupe", "true", "No effect, because content is always deduplicated");
  in.accept(Type::duration, "gcMaxSchedulerDelay", "", "No effect; a setting of zot's scheduler");
  in.accept(Type::boolean, "commit", "true", "No effect, because a push is always durable before it is acknowledged");
  in.accept(Type::boolean, "fastRestart", "true", "No effect, because startup never scans the content");
  read_collection(in, is_default_store, out);
  in.bind(
        out.hydrate_blobs, "hydrateBlobOnRead", "false",
        "Let HEAD and ranged GET mount a missing blob from a readable repository, if the client has the action create")
      .reloaded();
  const Keys driver = in.section("storageDriver", "Bucket that stores the content and, by default, the metadata");
  in.bind(out.redirect_blob_url, "redirectBlobURL", "false",
          "Redirect downloads of large blobs to the bucket; only the client then verifies them")
      .error_if(out.redirect_blob_url && !driver.present(), "needs a bucket; set " + driver.path() + ", or remove it");
  out.bucket = read_storage_driver(driver.if_present());
  return {root, driver.present(),
          read_cache_driver(in.when(is_default_store), driver.present(), dedupe.text() == "true")};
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

void read_sub_paths(const Keys& routes, bool has_driver, Storage& out) {
  const bool too_many = routes.size() > max_sub_paths;
  if (too_many) routes.error(fmt::format("may have at most {} entries", max_sub_paths));
  bool mixed = false;
  for (const auto& [route, in] : routes.when(!too_many).named_entries()) {
    if (route.rfind('/') != 0 || !oci::RepositoryName::parse(route.substr(1))) {
      in.error("must be named by / and the first component of repository names, such as /team");
    }
    SubPath& path = out.sub_paths.emplace_back();
    path.route = route;
    const StoreKeys store = read_store(in, /*is_default_store=*/false, path);
    mixed = mixed || store.has_driver != has_driver;
    if (!path.bucket) path.zot_root = absolute_directory(store.root.text());
    if (path.zot_root.empty() || path.zot_root == out.root) continue;
    store.root.warn("is only read once, to import zot's images; the blobs of all routes are stored in " + out.root +
                    ", which needs the space for them");
  }
  routes.error_if(mixed,
                  "cannot mix local disks and buckets; give a storageDriver either to storage and to each sub-path, "
                  "or to none of them");
  std::ranges::sort(out.sub_paths, {}, &SubPath::route);
  check_stores_are_separate(out, routes.problems());
  warn_about_hidden_policies(out, routes.problems());
}

}  // namespace

std::string absolute_directory(const std::string& path) {
  if (path.empty()) return path;
  std::string directory = std::filesystem::absolute(path).lexically_normal().string();
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  return directory;
}

Storage read_storage(const Keys& in) {
  Storage out;
  StoreKeys store = read_store(in, /*is_default_store=*/true, out);
  out.root = absolute_directory(store.root.text());
  out.dynamodb = std::move(store.cache_driver.dynamodb);
  out.redis = std::move(store.cache_driver.redis);
  in.bind(out.verify_every, "verifyEvery", "24h",
          "Age at which a blob's verification expires, so that the blob is hashed again", not_negative);
  in.bind(out.cache_size, "cacheSize", "10GiB",
          "Maximum size of the local cache of the blobs in a bucket, or of a cache node",
          ToBytes{"must be a size like \"10GiB\" of at least 16MiB, not \"{value}\"", min_cache_size});
  const Keys routes = in.map(
      "subPaths", "Separate settings or buckets, selected by the first component of the repository name", "One store");
  read_sub_paths(routes, store.has_driver, out);
  return out;
}

}  // namespace hansa::config
