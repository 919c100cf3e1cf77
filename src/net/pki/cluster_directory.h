// Reads and writes <root>/cluster/, where a node stores its cluster identity:
//
//   cluster.json        The fields of ClusterDirectory (mode 0600).
//   ca.crt, ca.key      The cluster's CA. Every member has the key (mode 0600) and can issue certificates.
//   node.crt, node.key  This node's server and client certificate, which is renewed in place before it expires.
//
// `hansa cluster init` creates the directory on the first node, and joining creates it on the others. Files are
// replaced atomically and synced. A node without it belongs to no cluster.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::pki {

struct ClusterDirectory {
  std::string cluster;   // The cluster's random id. A restore generates a new one.
  std::string secret;    // Hexadecimal key for the MACs of peer requests, upload sessions and join tokens.
  bool managed = false;  // True if Hansa runs etcd itself (module managed_etcd).
  std::vector<std::string> endpoints;  // The last known client URLs of etcd, as hints for the next start.
  std::vector<std::string> peers;      // The last known "host:port" of each member's peer listener.
};

struct ClusterPaths {
  std::string directory;    // <root>/cluster
  std::string state;        // cluster.json
  std::string ca;           // PEM
  std::string ca_key;       // PEM
  std::string certificate;  // PEM
  std::string key;          // PEM
};
ClusterPaths cluster_paths(const std::string& root);

// Reads cluster.json. Returns nullopt if it does not exist, and fails with corrupt(file) if it is malformed.
Result<std::optional<ClusterDirectory>> read_cluster_directory(io::Disk& disk, const std::string& root);
Result<void> write_cluster_directory(io::Disk& disk, const std::string& root, const ClusterDirectory& directory);

}  // namespace hansa::pki
