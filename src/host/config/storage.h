// The "storage" section of the configuration: the data directory or the buckets, and how long content is kept.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "host/config/cache_driver.h"
#include "host/config/keys.h"
#include "host/config/retention.h"
#include "registry/maintenance/gc/time_window.h"
#include "store/object_store/settings.h"

namespace hansa::config {

inline constexpr std::size_t max_sub_paths = 64;
inline constexpr std::uint64_t default_cache_size = 10 * GiB;

// The settings that the default store and each of the subPaths have for themselves.
struct StoreSettings {
  std::optional<object_store::Settings> bucket;  // storageDriver. nullopt means the local disk.
  bool redirect_blob_url = false;                // True only with a bucket.
  bool hydrate_blobs = false;
  bool gc = true;
  io::Duration gc_delay = std::chrono::hours(1);
  io::Duration gc_interval = std::chrono::hours(1);
  std::optional<maintenance::TimeWindow> gc_window;
  RetentionSection retention{.delay = std::chrono::hours(1), .rules = {}, .canonical = {}};
  bool operator==(const StoreSettings&) const = default;
};

// The settings of the repositories whose first path component is the route. It has a bucket if and only if the default
// store has one. As in zot, it inherits nothing from the default store, and `gc` is false unless the file sets it.
struct SubPath : StoreSettings {
  std::string route;  // Such as "/team".
  // The absolute directory from which zot's images are imported, or empty. On disks, the blobs of all routes are stored
  // in Storage::root (ADR 42).
  std::string zot_root;
  bool operator==(const SubPath&) const = default;
};

// The base class describes the default store.
struct Storage : StoreSettings {
  std::string root;  // Absolute path. With a bucket, it holds only caches.
  io::Duration verify_every = std::chrono::hours(24);
  std::vector<SubPath> sub_paths;                 // Sorted by route.
  std::uint64_t cache_size = default_cache_size;  // Limit of the local cache of a bucket's blobs, in bytes.
  std::optional<DynamoDb> dynamodb;               // Set only with a bucket.
  std::optional<Redis> redis;                     // Never set together with `dynamodb`.
  bool operator==(const Storage&) const = default;
};

// Returns `path` as an absolute, normalized path without a final slash. Empty text stays empty.
std::string absolute_directory(const std::string& path);

// Reads the section. `root` is empty if the file does not set it, because its default depends on the node's role.
Storage read_storage(const Keys& in);

}  // namespace hansa::config
