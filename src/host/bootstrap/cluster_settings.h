// Derives the settings of a cluster member's components from its configuration.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/managed_etcd/process.h"
#include "host/bootstrap/member_bootstrap.h"
#include "host/config/config.h"
#include "host/server/certificate_expiries.h"
#include "host/server/shared_rules.h"

namespace hansa::bootstrap {

inline constexpr io::Duration certificate_check_interval = std::chrono::seconds(5);
// An upper bound only. Each peer call sets its own timeout, which can be long, for example for the fsync of a blob of
// many GiB.
inline constexpr io::Duration peer_answer_limit = std::chrono::hours(1);

// Returns the paths and addresses of this machine's managed etcd.
managed_etcd::EtcdSettings etcd_settings(const config::Config& config, const std::string& node);
// Returns the host names and addresses that this machine's certificate must cover.
std::vector<std::string> hosts_of(const config::Config& config);
// Returns the directory of the periodic etcd snapshots.
std::string snapshot_directory(const config::Config& config);
// Records the certificates for peers and for etcd. `managed` means that the cluster has its own CA. Blocks.
void record_cluster_certificates(server::CertificateExpiries& out, const config::Config& config, bool managed);

// Returns the concatenated hashes of the peer and etcd certificate files, or empty text if there are none. An
// unreadable file counts as empty. `managed` selects the certificates that the cluster issues itself.
std::string certificate_fingerprints(io::Disk& disk, const config::Config& config, bool managed);
// Returns the endpoints of an external etcd. `issue` must change when the client certificate does.
std::vector<meta::etcd::ChannelSettings> external_endpoints(const config::ClusterEtcd& etcd, std::uint64_t issue);

// Returns the bind address of the peer listener, which is empty for all addresses.
std::string peer_listen_address(const config::Config& config);
// Opens the listener on the port of cluster.node.peer.
Result<std::unique_ptr<http::Server>> listen_for_peers(const ClusterEnvironment& environment,
                                                       const config::Config& config, std::optional<http::TlsFiles> tls,
                                                       http::Handler handler);

}  // namespace hansa::bootstrap
