// Implements `hansa cluster init`, `hansa cluster recover` and `hansa restore --snapshot`, which make this machine the
// first member of a new cluster.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace hansa::cli {

struct InitResult {
  std::string join_url;
  std::uint64_t records = 0;  // Metadata records copied from the single-node database.
};
// Creates a cluster. Fails with ErrorCode::conflict if a server runs on the data directory, with ErrorCode::exists if
// this machine is already a member, and with ErrorCode::unsupported if the configuration names an external etcd, which
// needs no init.
Result<InitResult> init_cluster(const config::Config& config);

// Restore a backup or recover from the local voter (see managed_etcd/backup.h). Both return instructions for the
// operator, one per line, and fail like init_cluster().
Result<std::vector<std::string>> restore_cluster(const config::Config& config, const std::string& file);
Result<std::vector<std::string>> recover_cluster(const config::Config& config);

}  // namespace hansa::cli
