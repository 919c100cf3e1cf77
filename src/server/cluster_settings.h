// Derives the settings of a cluster member's components from its configuration.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "config/config.h"
#include "managed_etcd/process.h"
#include "server/certificate_expiries.h"

namespace hansa::server {

// Returns the paths and addresses of this machine's managed etcd.
managed_etcd::EtcdSettings etcd_settings(const config::Config& config, const std::string& node);
// Returns the host names and addresses that this machine's certificate must cover.
std::vector<std::string> hosts_of(const config::Config& config);
// Returns the settings that must be equal on all members. The cluster status reports differences.
std::map<std::string, std::string> rules_of(const config::Config& config);
// Returns the directory of the periodic etcd snapshots.
std::string snapshot_directory(const config::Config& config);
// Records the certificates for peers and for etcd. `managed` means that the cluster has its own CA. Blocks.
void record_cluster_certificates(CertificateExpiries& out, const config::Config& config, bool managed);

}  // namespace hansa::server
