#include "host/config/cluster.h"

#include <fmt/core.h>

#include <arpa/inet.h>

#include <algorithm>
#include <set>

#include "catalog/records/member_records.h"
#include "cluster/placement/replicas_text.h"

namespace hansa::config {
namespace {

constexpr std::size_t hash_key_bytes = 16;
constexpr std::int64_t highest_port = 65535;
constexpr IntegerRange etcd_port_range{1, highest_port, "must be a number from {min} to {max}"};
constexpr IntegerRange etcd_quota_range{16 * MiB, max_key_integer, "must be at least {min} bytes"};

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

std::optional<ClusterTls> read_cluster_tls(const Keys& in, Keys::Text cert_help, Keys::Text key_help,
                                           Keys::Text ca_help) {
  ClusterTls out;
  in.bind(out.certificate, "cert", "", cert_help);
  in.bind(out.key, "key", "", key_help);
  in.bind(out.ca, "cacert", "", ca_help);
  if (out.certificate.empty() != out.key.empty()) in.error("needs cert and key together, or neither");
  return in.if_active(out);
}

// Rejects credentials in an endpoint, because endpoints are logged.
void check_endpoint(const Setting& key, std::string_view endpoint) {
  const std::size_t scheme = endpoint.find("://");
  if (scheme != std::string_view::npos) endpoint.remove_prefix(scheme + 3);
  const std::size_t at = endpoint.rfind('@');  // Search past any '/', which a password may contain.
  if (at == std::string_view::npos) return;
  key.error("contains credentials in the address of \"" + std::string(endpoint.substr(at + 1)) +
            "\"; use the keys username and password instead");
}

std::optional<ClusterEtcd> read_etcd(const Keys& in) {
  ClusterEtcd out;
  const Setting endpoints = in.bind(out.endpoints, "endpoints", "", "Client addresses of the etcd servers; required");
  endpoints.required("list etcd's client addresses");
  for (const auto& endpoint : out.endpoints) check_endpoint(endpoints, endpoint);
  in.bind(out.prefix, "prefix", "hansa/", "Prefix of all keys that Hansa writes");
  if (!out.prefix.ends_with('/')) out.prefix += '/';
  in.bind(out.user, "username", "", "User name, if etcd requires authentication");
  in.bind(out.password, "password", "", "Password of the etcd user")
      .unused_if(out.user.empty(), "without cluster.metadata.etcd.username; set both");
  in.bind(out.quota, "quota", "2147483648",
          "The value of etcd's --quota-backend-bytes; pushes are refused at 80 % of it", etcd_quota_range);
  out.tls = read_cluster_tls(in.feature("tls", "TLS settings for connections to etcd"), "Client certificate file (PEM)",
                             "Private key file of the client certificate (PEM)",
                             "CA file for verifying etcd's certificates (PEM)");
  const auto is_plain = [](const std::string& endpoint) { return endpoint.starts_with("http://"); };
  if (out.tls && std::ranges::any_of(out.endpoints, is_plain)) {
    endpoints.warn("has an http:// address, but cluster.metadata.etcd.tls makes all use TLS; use https://");
  }
  return in.if_active(out);
}

void read_managed(const Keys& in, ClusterManaged& out) {
  constexpr IntegerRange voters{3, 5, "must be 3 or 5"};
  in.bind(out.binary, "binary", "/usr/bin/etcd", "Path of the etcd executable");
  in.bind(out.data_dir, "dataDir", "", "Data directory of etcd, preferably on its own disk; default: <root>/etcd");
  in.bind(out.client_port, "clientPort", "5379", "Port on which etcd serves the members", etcd_port_range);
  in.bind(out.peer_port, "peerPort", "5380", "Port for traffic between the etcd servers", etcd_port_range)
      .error_if(out.client_port == out.peer_port, "must differ from clientPort");
  in.bind(out.voters, "voters", "3", "Number of members that run etcd: 3 or 5", voters)
      .error_if(out.voters == 4, voters.problem);
  in.bind(out.quota, "quota", "8589934592", "Maximum size of the metadata in bytes; pushes are refused at 80 % of it",
          etcd_quota_range);
  in.bind(out.snapshot_interval, "snapshotInterval", "1h", "Interval between metadata snapshots; 0 disables them",
          {{}, io::Duration::max(), "is negative"});
}

void read_metadata(const Keys& in, bool bucket, Cluster& out) {
  out.etcd = read_etcd(in.section("etcd", "Use an external etcd that you operate").if_present());
  const Keys managed =
      in.section("managed", "Settings of the etcd that Hansa runs itself when no external etcd is configured");
  read_managed(managed, out.managed);
  if (managed.present() && out.etcd) in.error("has both etcd and managed; remove one of them");
  managed.error_if(managed.present() && bucket,
                   "needs durable local disks, which nodes on a bucket do not have; remove it to keep the metadata in "
                   "the bucket, or use cluster.metadata.etcd");
}

std::optional<ClusterDiscovery> read_discovery(const Keys& in, const std::string& own_peer) {
  // A single node could not ask another whether a cluster exists.
  constexpr std::size_t min_nodes = 2;
  constexpr std::size_t max_nodes = 64;
  constexpr std::size_t min_secret_length = 32;
  ClusterDiscovery out;
  const Setting nodes =
      in.bind(out.nodes, "nodes", "",
              "The cluster.node.peer of every node; the first creates the cluster when all report that they have none")
          .reloaded();
  const std::set<std::string> distinct(out.nodes.begin(), out.nodes.end());
  if (distinct.size() != out.nodes.size() || distinct.size() < min_nodes || distinct.size() > max_nodes) {
    nodes.error("must list the cluster.node.peer of 2 to 64 nodes, each once");
  }
  for (const auto& node : out.nodes) {
    if (parse_host_port(node) && node.find_first_of(" \t\r\n/") == std::string::npos) continue;
    nodes.error("\"" + node + "\" must be host:port");
  }
  if (!distinct.empty() && !distinct.contains(own_peer)) {
    nodes.warn("lacks this node's peer address " + own_peer + ", so it can only join a running cluster; add it");
  }
  in.bind(out.secret.current, "secret", "",
          "Secret of at least 32 characters that admits a node, identical on all nodes")
      .error_if(out.secret.current.size() < min_secret_length,
                "must have at least 32 characters, the same on all nodes (openssl rand -hex 32)");
  in.bind(out.secret.accepted, "acceptedSecret", "",
          "Second secret that admits a node while cluster.discovery.secret is being replaced")
      .error_if(!out.secret.accepted.empty() && out.secret.accepted.size() < min_secret_length,
                "must have at least 32 characters, like cluster.discovery.secret");
  return in.if_active(out);
}

cluster::Route to_route(const Setting& key) {
  if (key.text() == "proxy") return cluster::Route::proxy;
  if (key.text() == "local") return cluster::Route::local;
  if (key.text() == "redirect") return cluster::Route::redirect;
  if (key.text() != "auto") key.error("must be auto, redirect, proxy or local, not \"" + key.text() + "\"");
  return cluster::Route::automatic;
}

void read_backfill_limits(const Keys& in, Cluster& out) {
  // A lower rate would pause a transfer for longer than its stall timeout.
  constexpr std::int64_t min_rate = MiB;
  constexpr std::int64_t max_concurrency = 64;
  std::int64_t rate = 0;
  in.bind(rate, "backfillRate", "0", "Maximum rate of background replication in bytes per second; 0 means unlimited",
          {std::numeric_limits<std::int64_t>::min(), max_key_integer})
      .error_if(rate != 0 && rate < min_rate,
                fmt::format("must be 0 (no limit) or at least {} bytes per second, not {}", min_rate, rate));
  out.backfill_rate = static_cast<std::uint64_t>(rate);
  in.bind(out.backfill_concurrency, "backfillConcurrency", "4", "Number of concurrent background transfers, 1 to 64",
          {1, max_concurrency, "must be {min} to {max}, not {value}"});
}

std::optional<std::uint64_t> to_replicas(const Setting& key) {
  if (!key.filled()) return std::nullopt;
  const auto replicas = cluster::parse_replicas(key.text());
  if (!replicas) key.error("must be " + std::string(cluster::replicas_syntax) + ", not \"" + key.text() + "\"");
  return replicas;
}

void read_placement(const Keys& in, const Keys& node, ClusterPlacement& out) {
  constexpr std::size_t max_zone_length = 63;  // As for a label in Kubernetes.
  constexpr ToBytes size{"must be a size such as 10GiB, or 0"};
  node.bind(out.zone, "zone", "",
            "Name of the rack or data center of this member; replicas and etcd voters are spread over the zones")
      .error_if(out.zone.size() > max_zone_length || !is_plain_name(out.zone),
                "must have at most 63 letters, digits, dots, hyphens and underscores");
  node.bind(out.weight, "weight", "100",
            "Share of the blobs that this member stores, relative to the other weights, if replicas is a number",
            {catalog::min_weight, catalog::max_weight, "must be 1 to {max}, not {value}; to empty a member, drain it"});
  in.bind(out.replicas, "replicas", "",
          "Members that store each blob: all, or 2 to 16; applies once all members have the same value", to_replicas)
      .reloaded();
  in.bind(out.min_free_space, "minFreeSpace", "0",
          "A member with less free space is full, and hands pushes to the others; 0 derives it from the disk's size",
          size);
  in.bind(out.repair_delay, "repairDelay", "10m",
          "With a number of replicas, how long a member may be down before others take over its blobs; 0 means forever",
          not_negative);
  const Keys copies = in.section("extraCopies", "Temporary copies of blobs that are pulled here and stored elsewhere");
  copies.bind(out.extra_copies.max_bytes, "size", "10GiB", "Limit of their total size on this member; 0 keeps none",
              size);
  copies.bind(out.extra_copies.idle_time, "idleTime", "10m", "How long an unused one is kept, at most",
              {std::chrono::seconds(1), io::Duration::max(), "must be at least {min}"});
}

void read_members_and_secrets(const Keys& in, bool bucket, Cluster& out) {
  const Setting members = in.bind(out.members, "members", "",
                                  "host:port of all members, as in zot; not needed, and it does not create a cluster");
  for (const auto& member : out.members) {
    if (!parse_host_port(member)) members.error("\"" + member + "\" must be host:port");
  }
  if (members.present() && out.members.empty()) members.error("must not be empty");
  const Setting key = in.bind(out.hash_key, "hashKey", "",
                              "Shared secret of 16 characters, identical on all members; unused on a bucket");
  const Setting accepted_key =
      in.bind(out.accepted_hash_key, "acceptedHashKey", "",
              "Second key that is accepted from members while cluster.hashKey is being replaced");
  const Setting file = in.bind(
      out.secret_file, "secretFile", "",
      "File with a secret that all nodes on a bucket share, so that reading the bucket does not reveal their keys");
  const Setting accepted_file =
      in.bind(out.accepted_secret_file, "acceptedSecretFile", "",
              "File with a second secret that is accepted while cluster.secretFile is being replaced");
  if (bucket) {
    accepted_file.error_if(accepted_file.filled() && !file.filled(),
                           "needs cluster.secretFile; set that key, or remove this one");
    return;
  }
  for (const Setting& one : {file, accepted_file}) {
    if (one.filled()) one.error("applies only to nodes on a bucket; remove it, or set storage.storageDriver");
  }
  accepted_key.error_if(accepted_key.filled() && (!key.filled() || out.accepted_hash_key.size() != hash_key_bytes),
                        "must have exactly 16 characters, and needs cluster.hashKey");
  key.error_if(key.filled() && out.hash_key.size() != hash_key_bytes,
               "must have exactly 16 characters, the same on all members");
  key.warn_if(out.hash_key == "loremipsumdolors",
              "is the publicly known key from zot's examples, but members use it to authenticate each other; "
              "choose another (openssl rand -hex 8)");
  if (!out.members.empty() && !out.tls) key.required("members need it or cluster.tls to authenticate each other");
}

void derive_addresses(const ClusterDefaults& http, Cluster& out) {
  if (http.bucket || is_any_address(http.address)) return;
  const std::string host = http.address.contains(':') ? "[" + http.address + "]" : http.address;
  out.url = fmt::format("{}{}:{}", http.tls ? "https://" : "http://", host, http.port);
  out.peer = fmt::format("{}:{}", host, http.port + 1);
  out.listen = listen_at(host);
}

// Each address has a default that follows from the one before it.
void read_addresses(const Keys& in, const ClusterDefaults& http, Cluster& out) {
  derive_addresses(http, out);
  std::string url;
  const Setting url_key =
      in.bind(url, "url", "",
              "URL at which clients reach this member, http(s)://host:port; default: from http.address and http.port");
  while (url.ends_with('/')) url.pop_back();
  if (!url.empty()) out.url = url;
  // All nodes on a bucket may share one file, so they find their own addresses.
  const bool found_later = http.bucket && out.url.empty();
  if (!found_later && !out.url.starts_with("http://") && !out.url.starts_with("https://")) {
    url_key.error("must be this node's URL for clients, http(s)://host:port; it cannot be derived from http.address " +
                  http.address);
  } else if (!http.bucket && !url.empty()) {
    const std::string after_scheme = url.substr(url.find("//") + 2);
    const std::string host_port = after_scheme.substr(0, after_scheme.find('/'));
    const auto parsed = parse_host_port(host_port);
    const std::string host = parsed ? parsed->host : host_port;
    out.peer = fmt::format("{}:{}", host, http.port + 1);
    out.listen = listen_at(host);
  }
  const Setting peer_key =
      in.bind(out.peer, "peer", "",
              "Address at which other members reach this one, host:port; default: the host of url and http.port + 1");
  if (const auto peer = parse_host_port(out.peer)) {
    out.listen = listen_at(peer->host);
  } else if (!http.bucket || !out.peer.empty()) {
    peer_key.error("must be this node's address for other members, host:port");
  }
  const Setting listen =
      in.bind(out.listen, "listen", "",
              "IP address to bind for member traffic; default: the host of peer, or all addresses if that is a name");
  // Only the managed etcd requires an IP address.
  if (!http.bucket && !out.etcd && listen.filled() && !is_address(out.listen)) {
    listen.error("must be an IP address of this machine, not \"" + out.listen + "\"");
  }
  out.listen = without_brackets(out.listen);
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

Cluster read_cluster(const Keys& in, const ClusterDefaults& http) {
  Cluster out;
  out.configured = in.present();
  read_metadata(in.section("metadata", "The etcd that stores the cluster's metadata"), http.bucket, out);
  const Keys node = in.section("node", "Addresses, zone and weight of this member");
  // A single node needs no addresses. All other keys are read even without the section, which yields their defaults.
  read_addresses(node.when(out.configured), http, out);
  out.tls = read_cluster_tls(in.feature("tls", "TLS between members with your own certificates"),
                             "Certificate file of this member (PEM)", "Private key file of this member (PEM)",
                             "CA file for verifying the members' certificates (PEM)");
  const Keys managed = in.refused_if(
      http.bucket || out.etcd,
      "applies only to a managed etcd; nodes on a bucket or an external etcd find each other there, so remove it");
  const Keys discovery = managed.section("discovery", "Form a cluster with a managed etcd without init or join URLs");
  out.discovery = read_discovery(discovery.if_present(), out.peer);
  read_members_and_secrets(in, http.bucket, out);
  const char* only_disks = "applies only to a cluster on disks, because a bucket keeps its own replicas; remove it";
  read_placement(in.refused_if(http.bucket, only_disks), node.refused_if(http.bucket, only_disks), out.placement);
  in.bind(out.route, "route", "auto",
          "How blobs are served: redirect (to the least loaded member), proxy or local (by the member that got the "
          "request), or auto (redirect only clients that address a member directly)",
          to_route);
  read_backfill_limits(in.section("limits", "Limits on background replication between members"), out);
  in.bind(out.max_staleness, "maxStaleness", "1h",
          "How long pulls are served from local metadata while the metadata store is unreachable", not_negative);
  const char* lease_problem = "must be between 100ms and 10s, or 0 to pass a barrier for every read";
  in.bind(out.read_lease, "readLease", "2s",
          "How long a busy node answers pulls without asking the metadata store, 100ms to 10s; 0 asks for every pull",
          {{}, catalog::max_read_lease, lease_problem})
      .error_if(out.read_lease != io::Duration::zero() && out.read_lease < catalog::min_read_lease, lease_problem);
  in.bind(out.stop_delay, "stopDelay", "5s", "How long a member keeps serving after SIGTERM while /readyz fails",
          stop_delay_range);
  return out;
}

}  // namespace hansa::config
