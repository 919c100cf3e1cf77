// The "cluster" section of the configuration. A node is a cluster member if the section names an external etcd, or if
// its data directory contains <root>/cluster, which `hansa cluster init`, a join or discovery creates. Nodes on a
// bucket need neither.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/key_ring.h"
#include "cluster/remote/extra_copy_settings.h"
#include "cluster/routing/client_url.h"
#include "host/config/keys.h"

namespace hansa::config {

// The range of stopDelay, on members and on cache nodes.
inline constexpr DurationRange stop_delay_range{{}, std::chrono::minutes(5), "must be from 0s to {max}"};

struct ClusterTls {
  std::string certificate;  // Paths of PEM files.
  std::string key;
  std::string ca;
  bool operator==(const ClusterTls&) const = default;
};

// An external etcd that the operator runs.
struct ClusterEtcd {
  std::vector<std::string> endpoints;
  std::string prefix = "hansa/";  // Always ends with '/'.
  std::string user;
  std::string password;
  std::uint64_t quota = 2ULL * 1024 * 1024 * 1024;  // Bytes.
  std::optional<ClusterTls> tls;
  bool operator==(const ClusterEtcd&) const = default;
};

// The etcd that Hansa runs itself.
struct ClusterManaged {
  std::string binary = "/usr/bin/etcd";
  std::string data_dir;  // Empty means <root>/etcd.
  std::uint16_t client_port = 5379;
  std::uint16_t peer_port = 5380;
  std::size_t voters = 3;
  std::uint64_t quota = 8ULL * 1024 * 1024 * 1024;  // Bytes.
  io::Duration snapshot_interval = std::chrono::hours(1);
  bool operator==(const ClusterManaged&) const = default;
};

// The nodes that form a cluster by themselves (cluster/join/discovery.h).
struct ClusterDiscovery {
  std::vector<std::string> nodes;  // At least two distinct peer addresses, each spelled as in that node's `peer`.
  KeyRing secret;
  bool operator==(const ClusterDiscovery&) const = default;
};

// Where blobs are stored in a cluster on disks.
struct ClusterPlacement {
  std::optional<std::uint64_t> replicas;  // Empty if it is not set. 0 means all.
  std::string zone;                       // Empty if this member has none.
  std::uint32_t weight = 100;
  std::uint64_t min_free_space = 0;  // Bytes. 0 derives it from the size of the disk.
  io::Duration repair_delay = std::chrono::minutes(10);
  cluster::ExtraCopySettings extra_copies;
  bool operator==(const ClusterPlacement&) const = default;
};

// For a node on a bucket, `url`, `peer` and `listen` have no defaults. The node finds its addresses when it starts.
struct Cluster {
  bool configured = false;           // Whether the file has a "cluster" section.
  std::string url;                   // This node's URL for clients.
  std::string peer;                  // This node's host:port for other members.
  std::string listen;                // Bind address of the peer listener, which uses the port of `peer`.
  std::string secret_file;           // Path, or empty if unset. Set only with a bucket.
  std::string accepted_secret_file;  // Likewise. Set only with `secret_file`.
  std::optional<ClusterEtcd> etcd;
  ClusterManaged managed;
  std::optional<ClusterDiscovery> discovery;
  std::vector<std::string> members;  // The members' HTTP addresses as host:port, as in zot.
  std::string hash_key;
  std::string accepted_hash_key;
  std::optional<ClusterTls> tls;
  io::Duration max_staleness = std::chrono::hours(1);
  io::Duration read_lease = std::chrono::seconds(2);  // 0 means that this node takes no read leases.
  cluster::Route route = cluster::Route::automatic;
  ClusterPlacement placement;
  std::uint64_t backfill_rate = 0;                    // Bytes per second. 0 means unlimited.
  std::size_t backfill_concurrency = 4;               // Concurrent backfill transfers.
  io::Duration stop_delay = std::chrono::seconds(5);  // Time for load balancers to see /readyz fail.
  bool operator==(const Cluster&) const = default;
};

// The settings of other sections on which the addresses of a member depend.
struct ClusterDefaults {
  std::string address;  // http.address
  std::uint16_t port = 0;
  bool tls = false;
  bool bucket = false;  // Whether the content is in a bucket.
};

// Reads the section. If it is absent, the result has the defaults and `configured` is false.
Cluster read_cluster(const Keys& in, const ClusterDefaults& http);

// An IPv6 `host` keeps its brackets.
struct HostPort {
  std::string host;
  std::uint16_t port = 0;
};
// Parses "host:port". Returns nullopt if `text` is malformed.
std::optional<HostPort> parse_host_port(std::string_view text);

}  // namespace hansa::config
