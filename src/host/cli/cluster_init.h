// Implements `hansa cluster init`, `hansa cluster recover` and `hansa metadata restore-snapshot`, which make this
// machine the first member of a new cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "host/config/config.h"

namespace hansa::cli {

struct InitResult {
  std::string join_url;
  std::uint64_t records = 0;  // Metadata records copied from the single-node database.
};
// Creates a cluster. Fails with ErrorCode::conflict if a server runs on the data directory, with ErrorCode::exists if
// this machine is already a member, and with ErrorCode::unsupported if the configuration names an external etcd, which
// needs no init.
Result<InitResult> init_cluster(const config::Config& config);

// The decisions that the operator must make before a cluster continues from older metadata.
struct Consent {
  bool discard_newer = false;
  std::optional<bool> suspend_credentials = std::nullopt;
};

// What every kind of restore prints before and after the operator's decision about access.
inline constexpr const char* credentials_question =
    "Local users and their passwords, roles, public namespaces, robots, API keys, cache nodes and trusted keys may "
    "have been revoked since. Add --credentials suspend to refuse them until you have reviewed them, or --credentials "
    "keep to make all of them valid";
std::string restored_access_note(bool suspended);
// Says what older metadata at a primary does to its standbys, and names the better way. Returns empty text for a
// registry that is not paired. `is_paired` is unset if the command cannot tell.
std::string paired_site_advice(std::optional<bool> is_paired);

// Restore a snapshot or recover from the local voter (see cluster/managed_etcd/recover.h). Both return instructions for
// the operator, one per line, and fail like init_cluster(). Without the operator's consent they change nothing, and
// fail with ErrorCode::precondition and a message that says what would be lost.
Result<std::vector<std::string>> restore_cluster(const config::Config& config, const std::string& file,
                                                 Consent consent);
Result<std::vector<std::string>> recover_cluster(const config::Config& config, Consent consent);

}  // namespace hansa::cli
