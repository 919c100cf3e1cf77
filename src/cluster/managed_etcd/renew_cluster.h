// Creates the identity of a new cluster on this machine: a nonce, a secret and a certificate authority, which exclude
// the members of the old cluster. Private to this module.
#pragma once

#include "cluster/managed_etcd/backup.h"

namespace hansa::managed_etcd {

// Writes the cluster directory for `nonce`, with the keys first and cluster.json last. The files are durable on return.
Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce);

inline constexpr std::size_t nonce_bytes = 16;

}  // namespace hansa::managed_etcd
