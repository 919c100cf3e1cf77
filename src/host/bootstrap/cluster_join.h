// Obtains the cluster's certificates and secret from a member (cluster/join/join.h), and writes this machine's cluster
// directory. The functions block, and fail with ErrorCode::cancelled when `stop` returns true.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cluster/join/join_token.h"
#include "host/bootstrap/member_bootstrap.h"
#include "host/config/config.h"

namespace hansa::bootstrap {

inline constexpr std::uint64_t token_generation = 1;  // All join tokens have this generation.

// Makes one attempt. After a transient failure it logs the reason, pauses and returns false. For `returning`, see
// cluster::JoinRequest.
Result<bool> try_to_join(const ClusterEnvironment& environment, const config::Config& config, const std::string& node,
                         const cluster::JoinUrl& target, bool returning, const std::function<bool()>& stop);

// Tries until the member in `url` admits or refuses this machine.
Result<void> join_cluster(const ClusterEnvironment& environment, const config::Config& config, const std::string& node,
                          const std::string& url, bool returning, const std::function<bool()>& stop);

// Fails with ErrorCode::conflict if `url` is a valid join URL of another cluster than this member's.
Result<void> check_joined(const ClusterEnvironment& environment, const config::Config& config, const std::string& url);

}  // namespace hansa::bootstrap
