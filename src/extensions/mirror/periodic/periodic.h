// Periodic runs the background work of a mirror: periodic sync and eviction. See docs/design/periodic-sync.md.
//
//   auto periodic = make_periodic({.copier = *mirror, .upstreams = [&] { return mirror->upstreams(); }, ...});
//   periodic->start(scope);
//
// It notices new upstreams within a second, so a reload needs no call.
//
// Thread safety: all methods except start() may be called concurrently from any executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/mirror/copier.h"
#include "extensions/mirror/periodic/answers.h"
#include "extensions/mirror/settings.h"
#include "net/upstream/client.h"
#include "registry/maintenance/options.h"
#include "registry/service.h"
#include "store/meta/store.h"

namespace hansa::registry {
class EvictedFiles;
class SpaceRequests;
}  // namespace hansa::registry

namespace hansa::mirror::periodic {

using LastPull = std::function<std::int64_t(const oci::Digest&)>;  // Mirror::last_pull(). May be null.

// Returns the ids of the other members that currently respond.
using Peers = std::function<std::vector<std::string>()>;
// Uses the heartbeats, and leaves out members that are shutting down. What `cluster` refers to must outlive the result.
Peers responsive_peers(registry::ClusterDependencies cluster);

// Everything here must outlive the Periodic. The functions must be thread-safe.
struct Ports {
  Copier& copier;
  std::function<std::shared_ptr<const Upstreams>()> upstreams;  // Mirror::upstreams().
  upstream::Via via;                                            // Mirror::via().
  catalog::Catalog& catalog;
  io::Clock& clock;
  Logger& log;
  std::string node = {};                  // The id of this member. Unused on a single node.
  Peers peers = nullptr;                  // Null on a single node.
  maintenance::Options maintenance = {};  // Sync does not copy what its retention would remove.
  LastPull last_pull = nullptr;
  registry::SpaceRequests* space = nullptr;  // Null unless the blobs are on disks, like the next one.
  registry::EvictedFiles* evicted_files = nullptr;
};

struct Options {
  io::Duration eviction_interval = std::chrono::seconds(30);  // How often the size limits are checked.
};

// The figures of one upstream on this node. Counts are totals since the process started.
struct Counters {
  std::uint64_t copied_tags = 0;
  std::uint64_t unchanged_tags = 0;
  std::uint64_t skipped_tags = 0;
  std::uint64_t failures = 0;  // Tags and lists that could not be synced.
  // When the cluster last finished a round, as wall-clock time, and how much failed in it. 0 if it never has.
  std::int64_t last_round_ms = 0;
  std::uint64_t last_round_failures = 0;
  std::uint64_t evicted_manifests = 0;
  std::uint64_t evicted_bytes = 0;
  std::uint64_t evictable_bytes =
      0;        // Of the whole cluster. Measured only while less than a quarter of the disk is free.
  Usage usage;  // Of the whole cluster, as of the latest check. Measured only while some upstream has a limit.
};

// Both functions are optional, and are called on the caller's executor.
struct RunObserver {
  std::function<void(const RunProgress&)> on_progress = nullptr;
  // Receives one line for each tag that was copied or skipped, and for each failure.
  std::function<void(const std::string& line)> on_event = nullptr;
};

class Periodic {
 public:
  virtual ~Periodic() = default;

  // Starts the background work. Call it once, on the scope's executor. Close the scope before the mirror's.
  virtual void start(io::TaskScope& scope) = 0;

  // Syncs now, on this node. `target` is empty for all upstreams with periodic sync, the name of one of them, or a
  // local "repository" or "repository:tag" that any upstream maps. Failures of single tags and lists are in the
  // result. Fails with ErrorCode::invalid if the target selects nothing, and with ErrorCode::cancelled.
  virtual io::Task<Result<Tally>> run(std::string target, RunObserver observer) = 0;

  // Returns the state of the whole cluster, in the order of the configuration. Scans the mirrored manifests.
  virtual io::Task<Result<std::vector<answers::Upstream>>> status() = 0;

  virtual std::map<std::string, Counters> counters() const = 0;  // By upstream::Client::name(). Does no I/O.
};

// Tells garbage collection how the upstreams fill a repository.
maintenance::MirrorUse use_of(const Upstreams& upstreams, const oci::RepositoryName& local);

std::unique_ptr<Periodic> make_periodic(Ports ports, Options options = {});

}  // namespace hansa::mirror::periodic
