// ServerMetrics defines all metrics of a Hansa server (see docs/reference/metrics.md).
//
// The `host/api` module updates the request metrics. The figures of the node and the listener are pulled from a
// callback at each scrape.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/metrics/metrics.h"
#include "base/metrics/repository_metrics.h"
#include "base/metrics/request_metrics.h"

namespace hansa::metrics {

struct BuildInfo {
  std::string version;       // Hansa's version.
  std::string spec_version;  // Version of the OCI distribution specification.
  std::string commit;
};

// Figures of a cluster's metadata store and of this member's view of it.
struct MetadataNumbers {
  bool reachable = false;
  bool alarm = false;                  // The store was rolled back or has a foreign writer.
  std::uint64_t view_lag = 0;          // Revisions that the view has not applied yet.
  std::uint64_t barriers = 0;          // Cumulative. Barriers requested.
  std::uint64_t engine_reads = 0;      // Cumulative. Requests to etcd that served those barriers.
  std::uint64_t commits = 0;           // Cumulative.
  std::uint64_t unknown_commits = 0;   // Cumulative. Commits whose outcome the store did not report.
  std::uint64_t resyncs = 0;           // Cumulative. Full reloads of the view.
  std::uint64_t view_differences = 0;  // Cumulative. Mismatches found between the views of members.
  std::uint64_t size = 0;              // Size of the store in bytes.
  std::uint64_t used = 0;              // The bytes that count against `limit`.
  std::uint64_t limit = 0;             // The bytes at which pushes are refused, or 0.
};

// Which referenced blobs this member lacks, and what it has fetched from peers.
struct ReplicationNumbers {
  std::uint64_t missing = 0;           // Blobs.
  std::uint64_t missing_bytes = 0;     // Their size, where the catalog records it.
  std::uint64_t exceptions = 0;        // Missing blobs that no peer could supply.
  std::uint64_t backfilled = 0;        // Cumulative. Blobs fetched in the background.
  std::uint64_t backfilled_bytes = 0;  // Cumulative.
  std::uint64_t fetched = 0;           // Cumulative. Blobs fetched from peers for any reason.
  std::uint64_t fetched_bytes = 0;     // Cumulative.
};

// Figures of a cluster on disks in which each blob is assigned to only some members.
struct PlacementNumbers {
  std::uint64_t replicas = 0;           // Replicas per blob. 0 means that every member stores every blob.
  std::uint64_t unavailable_blobs = 0;  // Blobs that are stored only on members that are down.
  std::uint64_t assigned_bytes = 0;     // This member's share of the blobs.
  std::uint64_t surplus_bytes = 0;      // Replicas that this member has yet to hand over or drop.
  std::uint64_t dropped_bytes = 0;      // Cumulative.
  std::uint64_t remote_bytes = 0;       // Cumulative. Read from peers for blobs that are not assigned here.
  std::uint64_t extra_copy_bytes = 0;
  bool full = false;  // This member takes no new replicas for lack of space.
};

// The voters of a managed etcd, without learners.
struct VoterNumbers {
  std::uint64_t wanted = 0;
  std::uint64_t present = 0;
  std::uint64_t responding = 0;
};

// Figures of a node on a bucket. All are cumulative, except for the size and the limit of the cache.
struct BucketNumbers {
  struct Requests {
    std::string store;
    std::string operation;
    std::string outcome;
    std::uint64_t count = 0;
  };
  std::vector<Requests> requests;
  std::uint64_t downloaded_bytes = 0;
  std::uint64_t peer_bytes = 0;
  std::uint64_t uploaded_bytes = 0;
  std::uint64_t cache_hits = 0;
  std::uint64_t cache_misses = 0;
  std::uint64_t cache_evictions = 0;
  std::uint64_t cache_errors = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t cache_limit = 0;  // Bytes.
};

// Figures of a commit log. The requests are cumulative.
struct LogNumbers {
  std::uint64_t reads = 0;
  std::uint64_t appends = 0;
  std::uint64_t deletes = 0;
  std::uint64_t entries_since_checkpoint = 0;
};

// Figures of read leases (cluster/read_lease/settings.h). All but the first two are cumulative.
struct ReadLeaseNumbers {
  bool held = false;          // This node has a lease.
  std::uint64_t readers = 0;  // Nodes that are registered to take leases.
  std::uint64_t reads = 0;
  std::uint64_t waits = 0;  // Writes and answers that waited for nodes with leases.
  double wait_seconds = 0;
  std::uint64_t expired_waits = 0;  // Waits that lasted until the lease of a silent node had run out.
  std::uint64_t revocations = 0;    // Leases of other nodes that this node revoked.
};

// The figures that are read at each scrape. Cumulative ones count from the start of the process.
struct NodeNumbers {
  bool ready = false;
  std::uint64_t uploads = 0;                  // Open upload sessions.
  std::uint64_t uploads_refused = 0;          // Cumulative.
  std::uint64_t uploads_refused_clients = 0;  // Cumulative. Refusals due to a per-client limit.
  std::uint64_t repositories = 0;
  std::uint64_t manifests = 0;
  std::uint64_t swept_blobs = 0;     // Cumulative.
  std::uint64_t expired_tags = 0;    // Cumulative.
  std::uint64_t corrupt_blobs = 0;   // Cumulative.
  std::uint64_t scrubbed_bytes = 0;  // Cumulative.
  std::uint64_t since_scrub = 0;     // Seconds since the last complete scrub, or since startup.
  std::uint64_t disk_total = 0;      // Bytes.
  std::uint64_t disk_available = 0;
  std::uint64_t members = 1;  // Excludes members that have left. 1 on a single node.
  std::uint64_t members_alive = 1;
  std::uint64_t redirects = 0;                             // Cumulative. Redirects of clients to other members.
  std::optional<MetadataNumbers> metadata = std::nullopt;  // Set only in a cluster.
  ReplicationNumbers replication = {};                     // A single node sets only `missing`.
  std::uint64_t connections = 0;                           // Open connections.
  std::uint64_t connections_accepted = 0;                  // Cumulative.
  std::uint64_t connections_refused = 0;                   // Cumulative.
  std::uint64_t connections_refused_clients = 0;           // Cumulative. Refusals due to the per-client limit.
  bool degraded = false;                                   // Also true if `down` is.
  bool down = false;
  std::map<std::string, bool> faults = {};           // Whether this node lacks each ability, by its name.
  std::map<std::string, bool> slow = {};             // Whether this node is slow in each resource, by its name.
  std::map<std::string, double> probe_seconds = {};  // By resource.
  std::uint64_t under_replicated_blobs = 0;
  PlacementNumbers placement = {};
  std::optional<VoterNumbers> voters = std::nullopt;
  std::optional<std::uint64_t> snapshot_age = std::nullopt;       // In seconds. Set if periodic snapshots are enabled.
  std::map<std::string, std::int64_t> certificate_expiries = {};  // Seconds since 1970, by the certificate's use.
  std::optional<BucketNumbers> bucket = std::nullopt;
  std::optional<LogNumbers> log = std::nullopt;
  std::optional<ReadLeaseNumbers> read_leases = std::nullopt;
  std::map<std::string, std::uint64_t> peer_calls = {};  // Cumulative, by verb.
  std::uint64_t peer_connections = 0;  // Cumulative. The connections that were opened for those calls.
  std::uint64_t clock_error = 0;       // Seconds from the system clock to those of the peers, if they disagree.
};

// Sets hansa_certificate_expiry_timestamp_seconds. See NodeNumbers::certificate_expiries.
void export_certificate_expiries(Registry& registry, const std::map<std::string, std::int64_t>& expiries);

class ServerMetrics {
 public:
  explicit ServerMetrics(const BuildInfo& build);

  RequestMetrics& requests() { return requests_; }
  RepositoryMetrics& repositories() { return repositories_; }
  void sent(std::uint64_t bytes) { sent_.add(static_cast<double>(bytes)); }  // Counts blob bytes sent.
  void stale_answer() { stale_answers_.add(); }  // Counts a response served without a quorum.
  void received(std::uint64_t bytes) { received_.add(static_cast<double>(bytes)); }  // Counts request body bytes.

  // Sets the callback that supplies the node's figures at each scrape. Call it once, before the first scrape.
  void set_source(std::function<NodeNumbers()> source);
  std::string render() { return registry_.render() + repositories_.render(); }
  Registry& registry() { return registry_; }  // For registering further metrics.

 private:
  // Exports the node's figures. Runs before each scrape.
  void export_node(const NodeNumbers& now);
  void export_replication(const NodeNumbers& now);
  void export_metadata(const MetadataNumbers& store);
  void export_bucket(const BucketNumbers& bucket);
  void export_read_leases(const ReadLeaseNumbers& leases);
  void export_log(const LogNumbers& log);
  void set_gauge(const std::string& name, std::uint64_t value, const std::string& help);
  void set_counter(const std::string& name, std::uint64_t total, const std::string& help);

  Registry registry_;
  RequestMetrics requests_{registry_};
  RepositoryMetrics repositories_;
  Counter sent_;
  Counter received_;
  Counter stale_answers_;
};

}  // namespace hansa::metrics
