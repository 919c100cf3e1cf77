// RedirectSelector decides whether this node serves a blob itself or redirects the client to another member. See
// docs/design/rollouts.md.
//
// A peer is eligible if its watermark covers the blob, it answers heartbeats, it is not shutting down, it was ready at
// the last probe of its client URL, and the client accepts that URL (client_url.h). Its load is the number of bytes
// that it still has to send, including those of redirected clients that have not arrived yet. The chosen peer must then
// answer a new probe, so a peer that failed before the request arrived gets no redirect.
//
// A node whose link is full redirects more, not less. It also redirects small blobs, tries further peers if one is
// silent, and takes a heartbeat in place of a late probe.
//
// If the layout has a number of replicas, a blob that is requested often through this node also gets members without a
// replica as candidates. They make an extra copy when the first client arrives (docs/design/remote-reads.md).
//
// A client may be unable to reach a peer that this node can reach. A client that repeats a request within retry_window
// is therefore not redirected to the same member again.
//
// Thread safety: all methods are thread-safe. The constructor's arguments must outlive this object.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "base/oci/digest.h"
#include "catalog/placement/placement.h"
#include "catalog/query/snapshot.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/routing/choose.h"
#include "cluster/routing/client_url.h"
#include "cluster/routing/client_url_monitor.h"
#include "cluster/routing/load_estimate.h"

namespace hansa::cluster {

inline constexpr io::Duration demand_half_life = std::chrono::seconds(30);
inline constexpr std::size_t max_demand_entries = 10'000;

// PullDemand measures how often each blob was requested from this node recently. Thread-safe.
class PullDemand {
 public:
  // Adds a request for `bytes` of a blob of `size` bytes. Returns the recent demand in whole pulls, including this one.
  double add(const oci::Digest& digest, std::uint64_t bytes, std::uint64_t size, io::MonotonicTime now);

 private:
  struct Demand {
    double pulls = 0;
    io::MonotonicTime at;
    double pulls_at(io::MonotonicTime now) const;
  };
  Mutex mutex_;
  std::unordered_map<oci::Digest, Demand> demands_ HANSA_GUARDED_BY(mutex_);
};

// A request waits for the probes of at most this many peers.
inline constexpr int max_probes_per_request = 3;
// A request that is repeated within this time after a redirect counts as a retry.
inline constexpr io::Duration retry_window = std::chrono::seconds(10);
// The number of redirects that are remembered to detect retries.
inline constexpr std::size_t max_recent_redirects = 10'000;

class RedirectSelector {
 public:
  // No blob of more than `max_copy_size` bytes gets extra copies.
  RedirectSelector(const Membership& members, HeartbeatMonitor& heartbeats, ClientUrlMonitor& urls, io::Clock& clock,
                   Route route, std::uint64_t max_copy_size = 0)
      : members_(members),
        heartbeats_(heartbeats),
        urls_(urls),
        clock_(clock),
        route_(route),
        max_copy_size_(max_copy_size) {}

  struct Wanted {
    oci::Digest digest;
    std::uint64_t size = 0;  // Of the whole blob.
    std::uint64_t offset = 0;
    std::uint64_t bytes = 0;
    ClientTraits traits;
    std::string client;            // The client's address. If it is empty, retries are not detected.
    std::string direct_host = {};  // See registry::BlobPull::direct_host.
    bool continues_pull = false;   // The pull has been counted as demand with its first request.
  };
  // Returns the members that could serve the blob, or none if this node must. It is separate from choose(), so that the
  // caller can release the view before it waits.
  Result<std::vector<Source>> candidates(catalog::Snapshot& view, const Wanted& wanted);
  // Returns the URL to redirect the client to, without a trailing slash, or nullopt if this node should serve the blob.
  // Takes at most max_probe_wait, and on a full link max_probes_per_request times as long.
  io::Task<std::optional<std::string>> choose(std::vector<Source> sources, const Wanted& wanted);

  std::uint64_t redirects() const { return redirects_; }  // Returns the number of redirects since the process started.
  // Returns true if Route::automatic has ever prevented a redirect in this process.
  bool has_served_indirect_client() const { return has_served_indirect_client_; }

 private:
  struct Redirect {
    io::NodeId to;
    io::MonotonicTime at;
  };
  bool accepts_client(const MemberState& member, const Wanted& wanted) const;
  std::vector<Source> find_sources(const MemberList& members, const catalog::Placement& placement, const Wanted& wanted,
                                   catalog::Revision since);
  // Chooses the least loaded source, and adds the request to its load.
  std::optional<Source> assign(std::vector<Source> sources, const Wanted& wanted, io::MonotonicTime now);
  void retract(const io::NodeId& id, const Wanted& wanted, io::MonotonicTime assigned_at);
  std::optional<io::NodeId> previous_target(const std::string& key, io::MonotonicTime now) const HANSA_REQUIRES(mutex_);
  void remember_redirect(std::string key, io::NodeId to, io::MonotonicTime now) HANSA_REQUIRES(mutex_);

  const Membership& members_;
  HeartbeatMonitor& heartbeats_;
  ClientUrlMonitor& urls_;
  io::Clock& clock_;
  const Route route_;
  const std::uint64_t max_copy_size_;
  catalog::PlacementCache placements_;
  PullDemand demand_;
  Mutex mutex_;
  std::map<io::NodeId, LoadEstimate> loads_ HANSA_GUARDED_BY(mutex_);
  std::map<std::string, Redirect> recent_ HANSA_GUARDED_BY(mutex_);  // By client, digest and offset.
  std::atomic<std::uint64_t> redirects_ = 0;
  std::atomic<bool> has_served_indirect_client_ = false;
};

}  // namespace hansa::cluster
