#include "server/cluster_settings.h"

#include <algorithm>

#include "config/units.h"
#include "managed_etcd/supervisor.h"
#include "oci/digest.h"
#include "pki/cluster_directory.h"

namespace hansa::server {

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

std::map<std::string, std::string> rules_of(const config::Config& config) {
  const auto fingerprint = [](const std::string& text) {
    constexpr std::size_t shown = 16;  // Hexadecimal digits, enough to distinguish two values.
    return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text)).hex().substr(0, shown);
  };
  const std::string access = config.http.policy ? config.http.policy->canonical() : "everyone may do everything";
  std::map<std::string, std::string> rules = {
      {"storage.gc", config.storage.gc ? "true" : "false"},
      {"storage.gcDelay", config::format_duration(config.storage.gc_delay)},
      {"storage.retention", fingerprint(config.storage.retention.canonical)},
      {"storage.gcInterval", config::format_duration(config.storage.gc_interval)},
      {"http.accessControl", fingerprint(access)}};
  if (const auto& window = config.storage.gc_window) rules.emplace("storage.gcTimeWindow", to_string(*window));
  if (!config.cluster.etcd) rules.emplace(managed_etcd::voters_rule, std::to_string(config.cluster.managed.voters));
  return rules;
}

std::string snapshot_directory(const config::Config& config) {
  return pki::cluster_paths(config.storage.root).directory + "/snapshots";
}

void record_cluster_certificates(CertificateExpiries& out, const config::Config& config, bool managed) {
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

}  // namespace hansa::server
