// A cluster that begins anew on one machine, without those that were in it before: a new nonce, secret and authority.
// Private to this room.
#pragma once

#include "managed_etcd/backup.h"

namespace hansa::managed_etcd {

// Writes the cluster directory for `nonce`: keys first, cluster.json last. Durable on return.
Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce);

inline constexpr std::size_t nonce_bytes = 16;

}  // namespace hansa::managed_etcd
