// Settings of background maintenance, and the timing that is derived from them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "registry/maintenance/gc/time_window.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::catalog {
class Catalog;
}

namespace hansa::maintenance {

// Shorter grace periods are raised to this value.
inline constexpr io::Duration smallest_grace = std::chrono::seconds(4);

// The settings that each store has for itself.
struct StoreOptions {
  bool collect = true;                            // Whether garbage collection runs periodically (storage.gc).
  io::Duration grace = std::chrono::hours(1);     // How long unreferenced content is kept (storage.gcDelay).
  io::Duration interval = std::chrono::hours(1);  // Time between collection cycles (storage.gcInterval).
  io::Duration untagged_grace{};                  // For untagged manifests (storage.retention.delay); 0 means `grace`.
  Retention retention = {};                       // With `dry_run`, periodic cycles only log what they would remove.
  // When periodic cycles may start (storage.gcTimeWindow). A cycle that has started runs to its end.
  std::optional<TimeWindow> window = std::nullopt;
};

// Returns true if a policy forbids the removal of the tag with this digest. It may be called from any thread.
using IsImmutable = std::function<bool(const oci::RepositoryName&, const oci::Tag&, const oci::Digest&)>;

// The retention of one repository.
struct RepositoryRetention {
  std::shared_ptr<const RetentionPolicy> policy;  // Null if none applies.
  // The key of the stored rules, or empty text. A tag may be removed only while the key has the revision `mod`.
  std::string key = {};
  catalog::Revision mod = 0;
};
// Reads the retention that is stored in the metadata. It may be called from any thread, and blocks for a short read.
using FindRetention = std::function<Result<RepositoryRetention>(const oci::RepositoryName&)>;

// How a mirror fills a repository.
struct MirrorUse {
  // Unless a retention policy applies, a cache keeps its untagged images beyond the grace period. If this is true, they
  // stay until a size limit evicts them. Otherwise they are removed after cache_lifetime.
  bool limited = false;
  // The mirror copies tags periodically. The records of tags that retention has removed are then kept, so that the next
  // sync does not copy those tags again.
  bool synced = false;
};
using FindMirrorUse = std::function<MirrorUse(const oci::RepositoryName&)>;  // It may be called from any thread.
inline constexpr io::Duration cache_lifetime = std::chrono::days(30);        // Counted from the last pull or fetch.

// Returns true if a quota or a disk is too short for the repository to keep the parts of running pushes beyond the
// grace period. It may be called from any thread, and blocks for a short read.
using IsSpaceShort = std::function<Result<bool>(const oci::RepositoryName&)>;

class SitePulls;

// The base class has the settings of the default store.
struct Options : StoreOptions {
  std::map<std::string, StoreOptions> sub_paths = {};  // The other stores, by route.
  IsImmutable is_immutable = nullptr;                  // Retention keeps these tags. Null means that there are none.
  FindRetention stored_retention = nullptr;            // Null if only the stores have policies.
  FindMirrorUse mirror_use = nullptr;                  // Null without a mirror.
  IsSpaceShort is_space_short = nullptr;               // Null means never.
  std::shared_ptr<SitePulls> site_pulls = nullptr;     // Null if the program cannot pair sites.
  io::Duration scrub_interval{};                       // Time between scrubs; 0 disables the periodic scrub.
  std::uint64_t scrub_bytes_per_second = 50 * MiB;     // Rate limit of the periodic scrub.
  // How much of the current GC tick had elapsed when the previous process shut down cleanly. Zero in a cluster, where
  // other nodes may have advanced the GC clock since then.
  io::Duration measured{};
  // An object or multipart upload that no record names is deleted when its upload began this long ago on the GC clock.
  io::Duration upload_lifetime = std::chrono::hours(24);
  io::Duration orphan_scan_interval = std::chrono::hours(24);  // The time between two lists of a bucket for those.

  // Return the settings of a store, and of the store of a repository.
  const StoreOptions& of_store(const std::string& store) const;
  const StoreOptions& of(const oci::RepositoryName& name) const;
  // Returns the stored policy, or else that of the store, which is valid as long as this object. Passes on the errors
  // of `stored_retention`.
  Result<RepositoryRetention> retention_of(const oci::RepositoryName& name) const;
  bool has_paired_sites(catalog::Catalog& catalog) const;  // See SitePulls::is_paired().
  // Returns the names of the stores that are collected periodically.
  std::vector<std::string> collected_stores() const;
};

// Returns the length of a GC tick: one eighth of the shortest grace period, and at most one hour.
io::Duration tick_length(const Options& options);

// Returns the delay from startup to the first run of a job that repeats every `interval`. The delay is short enough
// that a node which restarts daily still runs the job. It spans three ticks where `interval` allows, because a process
// may remove blob files only after it has run for two.
io::Duration first_wait(const Options& options, io::Duration interval);

}  // namespace hansa::maintenance
