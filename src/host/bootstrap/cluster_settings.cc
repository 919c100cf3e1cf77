#include "host/bootstrap/cluster_settings.h"

#include <algorithm>

#include "base/io/asio/scheduling.h"
#include "base/oci/digest.h"
#include "host/server/open_files.h"
#include "net/peer/http_peers.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"

namespace hansa::bootstrap {

managed_etcd::EtcdSettings etcd_settings(const config::Config& config, const std::string& node) {
  const auto paths = pki::cluster_paths(config.storage.root);
  const auto& managed = config.cluster.managed;
  const auto peer = config::parse_host_port(config.cluster.peer);
  managed_etcd::EtcdSettings out;
  out.binary = managed.binary;
  out.data_dir = managed.data_dir.empty() ? config.storage.root + "/etcd" : managed.data_dir;
  out.name = node;
  out.host = peer ? peer->host : "localhost";
  out.listen = config.cluster.listen;
  out.client_port = managed.client_port;
  out.peer_port = managed.peer_port;
  out.ca = paths.ca;
  out.certificate = paths.certificate;
  out.key = paths.key;
  out.quota = managed.quota;
  out.cores = io::asio::usable_cores();
  return out;
}

std::vector<std::string> hosts_of(const config::Config& config) {
  std::vector<std::string> out{"localhost", "127.0.0.1"};
  const auto peer = config::parse_host_port(config.cluster.peer);
  std::string host = peer ? peer->host : "";
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);  // Strip the brackets of an IPv6 address.
  if (!host.empty() && std::ranges::find(out, host) == out.end()) out.push_back(host);
  return out;
}

std::string snapshot_directory(const config::Config& config) {
  return pki::cluster_paths(config.storage.root).directory + "/snapshots";
}

void record_cluster_certificates(server::CertificateExpiries& out, const config::Config& config, bool managed) {
  const auto paths = pki::cluster_paths(config.storage.root);
  const auto& peers = config.cluster.tls;
  if (managed || peers) {
    out.record("node", managed ? paths.certificate : peers->certificate);
    out.record("cluster_ca", managed ? paths.ca : peers->ca);
  }
  if (config.cluster.etcd && config.cluster.etcd->tls) {
    out.record("etcd_client", config.cluster.etcd->tls->certificate);
    out.record("etcd_ca", config.cluster.etcd->tls->ca);
  }
}

std::string certificate_fingerprints(io::Disk& disk, const config::Config& config, bool managed) {
  std::vector<std::string> files;
  if (managed) {
    const auto paths = pki::cluster_paths(config.storage.root);
    files = {paths.ca, paths.certificate, paths.key};
  }
  if (config.cluster.tls) files = {config.cluster.tls->ca, config.cluster.tls->certificate, config.cluster.tls->key};
  if (config.cluster.etcd && config.cluster.etcd->tls) {
    const auto& tls = *config.cluster.etcd->tls;
    for (const auto& file : {tls.ca, tls.certificate, tls.key}) files.push_back(file);
  }
  std::string all;
  for (const auto& file : files) {
    const auto text = file.empty() ? Result<std::string>(std::string()) : pki::read_file(disk, file);
    all += oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text ? *text : std::string())).hex();
  }
  return all;
}

std::vector<meta::etcd::ChannelSettings> external_endpoints(const config::ClusterEtcd& etcd, std::uint64_t issue) {
  std::vector<meta::etcd::ChannelSettings> out;
  for (const auto& endpoint : etcd.endpoints) {
    meta::etcd::ChannelSettings settings;
    settings.endpoint = endpoint;
    settings.user = etcd.user;
    settings.password = etcd.password;
    if (etcd.tls) {
      settings.tls = meta::etcd::ClientTls{
          .ca = etcd.tls->ca, .certificate = etcd.tls->certificate, .key = etcd.tls->key, .issue = issue};
    }
    out.push_back(std::move(settings));
  }
  return out;
}

// "0.0.0.0" includes IPv6, because a host name may have only an IPv6 address.
std::string peer_listen_address(const config::Config& config) {
  return config.cluster.listen == "0.0.0.0" ? "" : config.cluster.listen;
}

Result<std::unique_ptr<http::Server>> listen_for_peers(const ClusterEnvironment& environment,
                                                       const config::Config& config, std::optional<http::TlsFiles> tls,
                                                       http::Handler handler) {
  const auto peer = config::parse_host_port(config.cluster.peer);
  if (!peer) return make_error(ErrorCode::invalid, Subject::config, "cluster.node.peer is missing: host:port");
  http::ServerOptions options;
  options.address = peer_listen_address(config);
  options.port = peer->port;
  options.tls = std::move(tls);
  options.traffic = &environment.traffic;
  options.pacer = environment.pacer;
  options.limits.connections = server::member_connections(server::raise_open_files());
  options.limits.idle_timeout = 2 * peer::peer_idle_timeout;  // The caller closes first.
  options.limits.connections_per_client = default_client_quota(options.limits.connections);
  auto listening = http::listen(environment.loops, std::move(options), std::move(handler), environment.log);
  if (!listening) return std::move(listening).error().with_context("cluster.node.peer " + config.cluster.peer);
  return listening;
}

}  // namespace hansa::bootstrap
