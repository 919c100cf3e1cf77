// Planners for the membership of stateless nodes. The rules in plan.h apply. Such a node has a new id at each start,
// and both node/<id> and liveness/<id> are attached to its lease, so they disappear with it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan.h"
#include "catalog/records/member_records.h"

namespace hansa::catalog {

// The entry of NodeRecord::settings that identifies the node's cluster.secretFile. It is "none" without a file.
inline constexpr std::string_view secret_file_rule = "cluster.secretFile";
inline constexpr std::string_view no_secret_file = "none";
// The same for cluster.acceptedSecretFile. The entry is absent without that file.
inline constexpr std::string_view accepted_secret_file_rule = "cluster.acceptedSecretFile";
inline constexpr std::size_t max_replaced_nodes = 20;  // Per registration.
inline constexpr std::size_t max_former_nodes = 100;   // Per call of former_nodes(), so that one commit removes them.

// Creates the catalog of a cluster on a bucket. The plan is empty if a catalog of any kind exists.
Result<Plan> plan_bucket_bootstrap(const Planning& planning, BucketClusterRecord cluster, io::Duration tick_length);

// What a registration does about other nodes with the same peer address. They are usually its dead predecessors. A
// live one registers again with `keep`, so two nodes never keep removing each other.
enum class SameAddress : std::uint8_t { replace, keep };

// Writes node/<id> and liveness/<id> under `lease`. Fails with ErrorCode::denied unless this node and each registered
// one accept the secret with which the other signs.
Result<Plan> plan_register(const Planning& planning, std::string_view id, NodeRecord node, meta::LeaseId lease,
                           SameAddress same_address);

// Removes a registration before its lease ends. Fails with ErrorCode::not_found if there is none.
Result<Plan> plan_unregister(const Planning& planning, std::string_view id);

// Returns, in ascending order, ids of nodes that are not registered and have no pull batch left to fold, but still have
// a record folded-batches/<id>.
Result<std::vector<std::string>> former_nodes(Snapshot& view);

// Removes the last records of those of `ids` that former_nodes() still returns.
Result<Plan> plan_remove_former_nodes(const Planning& planning, const std::vector<std::string>& ids);

}  // namespace hansa::catalog
