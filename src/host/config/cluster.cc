#include "host/config/cluster.h"

#include <fmt/core.h>

#include <arpa/inet.h>

#include <algorithm>
#include <set>

#include "catalog/records/member_records.h"
#include "cluster/placement/replicas_text.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

constexpr std::size_t hash_key_bytes = 16;
constexpr std::int64_t highest_port = 65535;
constexpr io::Duration longest_stop_delay = std::chrono::minutes(5);

bool is_any_address(const std::string& host) {
  return host == "0.0.0.0" || host == "::";
}

bool is_address(const std::string& host) {
  in_addr four{};
  return host.contains(':') || host == "localhost" || ::inet_pton(AF_INET, host.c_str(), &four) == 1;
}

// An IPv6 address has brackets only when a port follows.
std::string without_brackets(const std::string& host) {
  return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

// Returns the bind address for an advertised host. For a host name it binds to all addresses, because etcd rejects
// names and the name may resolve to 127.0.1.1 locally.
std::string listen_at(const std::string& host) {
  return is_address(host) ? without_brackets(host) : "0.0.0.0";
}

std::optional<ClusterTls> read_cluster_tls(const Section& in, const std::string& path) {
  if (!in.has(path)) return std::nullopt;
  ClusterTls tls{
      .certificate = in.text(path + ".cert"), .key = in.text(path + ".key"), .ca = in.text(path + ".cacert")};
  if (tls.certificate.empty() != tls.key.empty()) {
    in.error(path, "needs cert and key together, or neither");
  }
  return tls;
}

std::uint16_t read_etcd_port(const Section& in, const std::string& path) {
  const std::int64_t port = in.integer(path);
  if (port > 0 && port <= highest_port) return static_cast<std::uint16_t>(port);
  in.error(path, "must be a number from 1 to 65535");
  return 0;
}

std::uint64_t read_quota(const Section& in, const std::string& path) {
  constexpr std::int64_t least = 16LL * 1024 * 1024;
  const std::int64_t quota = in.integer(path);
  if (quota >= least) return static_cast<std::uint64_t>(quota);
  in.error(path, "must be at least 16777216 bytes");
  return static_cast<std::uint64_t>(least);
}

// Rejects credentials in an endpoint, because endpoints are logged.
void check_endpoint(const std::string& path, std::string_view endpoint, Problems& problems) {
  const std::size_t scheme = endpoint.find("://");
  if (scheme != std::string_view::npos) endpoint.remove_prefix(scheme + 3);
  const std::size_t at = endpoint.rfind('@');  // Search past any '/', which a password may contain.
  if (at == std::string_view::npos) return;
  problems.error(path, "contains credentials in the address of \"" + std::string(endpoint.substr(at + 1)) +
                           "\"; use the keys username and password instead");
}

void read_etcd(const Section& in, Cluster& out) {
  const std::string base = "cluster.metadata.etcd";
  if (!in.has(base)) return;
  ClusterEtcd etcd;
  etcd.endpoints = in.texts(base + ".endpoints");
  if (etcd.endpoints.empty()) in.error(base + ".endpoints", "is missing; list etcd's client addresses");
  for (const auto& endpoint : etcd.endpoints) check_endpoint(base + ".endpoints", endpoint, in.problems());
  etcd.prefix = in.text(base + ".prefix");
  if (!etcd.prefix.ends_with('/')) etcd.prefix += '/';
  etcd.user = in.text(base + ".username");
  etcd.password = in.text(base + ".password");
  etcd.quota = read_quota(in, base + ".quota");
  etcd.tls = read_cluster_tls(in, base + ".tls");
  out.etcd = std::move(etcd);
}

void read_managed(const Section& in, Cluster& out) {
  const std::string base = "cluster.metadata.managed";
  ClusterManaged& managed = out.managed;
  managed.binary = in.text(base + ".binary");
  managed.data_dir = in.text(base + ".dataDir");
  managed.client_port = read_etcd_port(in, base + ".clientPort");
  managed.peer_port = read_etcd_port(in, base + ".peerPort");
  if (managed.client_port == managed.peer_port) in.error(base + ".peerPort", "must differ from clientPort");
  const std::int64_t voters = in.integer(base + ".voters");
  if (voters != 3 && voters != 5) in.error(base + ".voters", "must be 3 or 5");
  managed.voters = voters == 5 ? 5 : 3;
  managed.quota = read_quota(in, base + ".quota");
  managed.snapshot_interval = in.duration(base + ".snapshotInterval");
  if (managed.snapshot_interval < io::Duration::zero()) in.error(base + ".snapshotInterval", "is negative");
  if (in.has(base) && out.etcd) {
    in.error("cluster.metadata", "has both etcd and managed; remove one of them");
  }
}

void read_discovery(const Section& in, const ClusterDefaults& http, Cluster& out) {
  // A single node could not ask another whether a cluster exists.
  constexpr std::size_t min_nodes = 2;
  constexpr std::size_t max_nodes = 64;
  constexpr std::size_t min_secret_length = 32;
  const std::string base = "cluster.discovery";
  if (!in.has(base)) return;
  if (http.bucket || out.etcd) {
    in.error(
        base,
        "applies only to a managed etcd; nodes on a bucket or an external etcd find each other there, so remove it");
    return;
  }
  ClusterDiscovery discovery{.nodes = in.texts(base + ".nodes"),
                             .secret = KeyRing(in.text(base + ".secret"), in.text(base + ".acceptedSecret"))};
  const std::set<std::string> distinct(discovery.nodes.begin(), discovery.nodes.end());
  if (distinct.size() != discovery.nodes.size() || distinct.size() < min_nodes || distinct.size() > max_nodes) {
    in.error(base + ".nodes", "must list the cluster.node.peer of 2 to 64 nodes, each once");
  }
  for (const auto& node : discovery.nodes) {
    if (!parse_host_port(node) || node.find_first_of(" \t\r\n/") != std::string::npos) {
      in.error(base + ".nodes", "\"" + node + "\" must be host:port");
    }
  }
  if (!distinct.empty() && !distinct.contains(out.peer)) {
    in.warn(base + ".nodes",
            "lacks this node's peer address " + out.peer + ", so it can only join a running cluster; add it");
  }
  if (discovery.secret.current.size() < min_secret_length) {
    in.error(base + ".secret", "must have at least 32 characters, the same on all nodes (openssl rand -hex 32)");
  }
  if (!discovery.secret.accepted.empty() && discovery.secret.accepted.size() < min_secret_length) {
    in.error(base + ".acceptedSecret", "must have at least 32 characters, like cluster.discovery.secret");
  }
  out.discovery = std::move(discovery);
}

void read_route(const Section& in, Cluster& out) {
  const std::string route = in.text("cluster.route");
  if (route == "proxy") {
    out.route = cluster::Route::proxy;
  } else if (route == "local") {
    out.route = cluster::Route::local;
  } else if (route != "redirect") {
    in.error("cluster.route", "must be redirect, proxy or local, not \"" + route + "\"");
  }
}

void read_backfill_limits(const Section& in, Cluster& out) {
  // A lower rate would pause a transfer for longer than its stall timeout.
  constexpr std::int64_t min_rate = MiB;
  constexpr std::int64_t max_concurrency = 64;
  const std::int64_t rate = in.integer("cluster.limits.backfillRate");
  if (rate != 0 && rate < min_rate) {
    in.error("cluster.limits.backfillRate",
             fmt::format("must be 0 (no limit) or at least {} bytes per second, not {}", min_rate, rate));
  } else {
    out.backfill_rate = static_cast<std::uint64_t>(rate);
  }
  const std::int64_t backfill_concurrency = in.integer("cluster.limits.backfillConcurrency");
  if (backfill_concurrency < 1 || backfill_concurrency > max_concurrency) {
    in.error("cluster.limits.backfillConcurrency",
             fmt::format("must be 1 to {}, not {}", max_concurrency, backfill_concurrency));
  } else {
    out.backfill_concurrency = static_cast<std::size_t>(backfill_concurrency);
  }
}

void read_zone_and_weight(const Section& in, ClusterPlacement& out) {
  constexpr std::size_t max_zone_length = 63;  // As for a label in Kubernetes.
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
  };
  out.zone = in.text("cluster.node.zone");
  if (out.zone.size() > max_zone_length || !std::ranges::all_of(out.zone, allowed)) {
    in.error("cluster.node.zone", "must have at most 63 letters, digits, dots, hyphens and underscores");
  }
  const std::int64_t weight = in.integer("cluster.node.weight");
  if (weight < catalog::min_weight || weight > catalog::max_weight) {
    in.error("cluster.node.weight",
             fmt::format("must be 1 to {}, not {}; to empty a member, drain it", catalog::max_weight, weight));
  } else {
    out.weight = static_cast<std::uint32_t>(weight);
  }
}

std::uint64_t read_cluster_size(const Section& in, const std::string& path) {
  const auto size = parse_size(in.text(path));
  if (!size) in.error(path, "must be a size such as 10GiB, or 0");
  return size.value_or(0);
}

void read_placement(const Section& in, ClusterPlacement& out) {
  read_zone_and_weight(in, out);
  if (const std::string replicas = in.text("cluster.replicas"); !replicas.empty()) {
    out.replicas = cluster::parse_replicas(replicas);
    if (!out.replicas) {
      in.error("cluster.replicas", "must be " + std::string(cluster::replicas_syntax) + ", not \"" + replicas + "\"");
    }
  }
  out.min_free_space = read_cluster_size(in, "cluster.minFreeSpace");
  out.repair_delay = in.duration("cluster.repairDelay");
  if (out.repair_delay < io::Duration::zero()) in.error("cluster.repairDelay", "must not be negative");
  out.extra_copies.max_bytes = read_cluster_size(in, "cluster.extraCopies.size");
  out.extra_copies.idle_time = in.duration("cluster.extraCopies.idleTime");
  if (out.extra_copies.idle_time < std::chrono::seconds(1)) {
    in.error("cluster.extraCopies.idleTime", "must be at least 1s");
  }
}

void read_members(const Section& in, Cluster& out) {
  out.members = in.texts("cluster.members");
  out.hash_key = in.text("cluster.hashKey");
  out.accepted_hash_key = in.text("cluster.acceptedHashKey");
  for (const auto& member : out.members) {
    if (!parse_host_port(member)) in.error("cluster.members", "\"" + member + "\" must be host:port");
  }
  if (in.has("cluster.members") && out.members.empty()) in.error("cluster.members", "must not be empty");
}

void check_member_secrets(const Section& in, const Cluster& out) {
  for (const char* key : {"cluster.secretFile", "cluster.acceptedSecretFile"}) {
    if (!in.text(key).empty()) {
      in.error(key, "applies only to nodes on a bucket; remove it, or set storage.storageDriver");
    }
  }
  if (!out.accepted_hash_key.empty() && (out.hash_key.empty() || out.accepted_hash_key.size() != hash_key_bytes)) {
    in.error("cluster.acceptedHashKey", "must have exactly 16 characters, and needs cluster.hashKey");
  }
  if (!out.hash_key.empty() && out.hash_key.size() != hash_key_bytes) {
    in.error("cluster.hashKey", "must have exactly 16 characters, the same on all members");
  }
  if (out.hash_key == "loremipsumdolors") {
    in.warn("cluster.hashKey",
            "is the publicly known key from zot's examples, but members use it to authenticate each other; "
            "choose another (openssl rand -hex 8)");
  }
  if (!out.members.empty() && out.hash_key.empty() && !out.tls) {
    in.error("cluster.hashKey", "is missing; members need it or cluster.tls to authenticate each other");
  }
}

void derive_addresses(const ClusterDefaults& http, Cluster& out) {
  if (http.bucket || is_any_address(http.address)) return;
  const std::string host = http.address.contains(':') ? "[" + http.address + "]" : http.address;
  out.url = fmt::format("{}{}:{}", http.tls ? "https://" : "http://", host, http.port);
  out.peer = fmt::format("{}:{}", host, http.port + 1);
  out.listen = listen_at(host);
}

void read_node(const Section& in, const ClusterDefaults& http, Cluster& out) {
  std::string url = in.text("cluster.node.url");
  while (url.ends_with('/')) url.pop_back();
  if (!url.empty()) out.url = url;
  // All nodes on a bucket may share one file, so they find their own addresses.
  const bool found_later = http.bucket && out.url.empty();
  if (!found_later && !out.url.starts_with("http://") && !out.url.starts_with("https://")) {
    in.error("cluster.node.url",
             "must be this node's URL for clients, http(s)://host:port; it cannot be derived from http.address " +
                 http.address);
  } else if (!http.bucket && !url.empty()) {
    const std::string after_scheme = url.substr(url.find("//") + 2);
    const std::string host_port = after_scheme.substr(0, after_scheme.find('/'));
    const auto parsed = parse_host_port(host_port);
    const std::string host = parsed ? parsed->host : host_port;
    out.peer = fmt::format("{}:{}", host, http.port + 1);
    out.listen = listen_at(host);
  }
  if (in.has("cluster.node.peer")) out.peer = in.text("cluster.node.peer");
  const auto peer = parse_host_port(out.peer);
  if (peer) {
    out.listen = listen_at(peer->host);
  } else if (!http.bucket || !out.peer.empty()) {
    in.error("cluster.node.peer", "must be this node's address for other members, host:port");
  }
  if (in.has("cluster.node.listen")) {
    const std::string listen = in.text("cluster.node.listen");
    out.listen = without_brackets(listen);
    // Only the managed etcd requires an IP address.
    if (!http.bucket && !in.has("cluster.metadata.etcd") && !listen.empty() && !is_address(listen)) {
      in.error("cluster.node.listen", "must be an IP address of this machine, not \"" + listen + "\"");
    }
  }
}

void read_bucket_settings(const Section& in, Cluster& out) {
  out.secret_file = in.text("cluster.secretFile");
  out.accepted_secret_file = in.text("cluster.acceptedSecretFile");
  if (out.secret_file.empty() && !out.accepted_secret_file.empty()) {
    in.error("cluster.acceptedSecretFile", "needs cluster.secretFile; set that key, or remove this one");
  }
  if (in.has("cluster.metadata.managed")) {
    in.error("cluster.metadata.managed",
             "needs durable local disks, which nodes on a bucket do not have; remove it to keep the metadata in "
             "the bucket, or use cluster.metadata.etcd");
  }
  for (const char* path : {"cluster.replicas", "cluster.node.zone", "cluster.node.weight", "cluster.minFreeSpace",
                           "cluster.repairDelay", "cluster.extraCopies"}) {
    if (!in.has(path)) continue;
    in.error(path, "applies only to a cluster on disks, because a bucket keeps its own replicas; remove it");
  }
}

}  // namespace

std::optional<HostPort> parse_host_port(std::string_view text) {
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return std::nullopt;
  const auto port = parse_integer(std::string(text.substr(colon + 1)));
  if (!port || *port <= 0 || *port > highest_port) return std::nullopt;
  const std::string_view host = text.substr(0, colon);
  const bool bracketed = host.front() == '[' && host.back() == ']';
  if (!bracketed && host.find(':') != std::string_view::npos) return std::nullopt;
  return HostPort{.host = std::string(host), .port = static_cast<std::uint16_t>(*port)};
}

Cluster read_cluster(const Section& in, const ClusterDefaults& http) {
  Cluster out;
  out.configured = in.has("cluster");
  derive_addresses(http, out);
  // A single node needs no addresses. All other keys are read even without the section, which yields their defaults.
  if (out.configured) read_node(in, http, out);
  out.tls = read_cluster_tls(in, "cluster.tls");
  read_etcd(in, out);
  read_managed(in, out);
  read_discovery(in, http, out);
  read_members(in, out);
  if (http.bucket) {
    read_bucket_settings(in, out);
  } else {
    check_member_secrets(in, out);
    read_placement(in, out.placement);
  }
  read_route(in, out);
  read_backfill_limits(in, out);
  out.max_staleness = in.duration("cluster.maxStaleness");
  if (out.max_staleness < io::Duration::zero()) in.error("cluster.maxStaleness", "must not be negative");
  out.read_lease = in.duration("cluster.readLease");
  if (out.read_lease != io::Duration::zero() &&
      (out.read_lease < catalog::min_read_lease || out.read_lease > catalog::max_read_lease)) {
    in.error("cluster.readLease", "must be between 100ms and 10s, or 0 to pass a barrier for every read");
  }
  out.stop_delay = in.duration("cluster.stopDelay");
  if (out.stop_delay < io::Duration::zero() || out.stop_delay > longest_stop_delay) {
    in.error("cluster.stopDelay", "must be from 0s to 5m");
  }
  return out;
}

}  // namespace hansa::config
