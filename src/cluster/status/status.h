// Builds the answers of cluster/status/answers.h. A single node appears as a cluster of one member.
#pragma once

#include <string>

#include "catalog/query/snapshot.h"
#include "cluster/status/health.h"

namespace hansa::cluster {

inline constexpr std::size_t shown_digests = answers::MemberWatermark::max_digests;

// Collects the status from a view. The caller must set needed_voters, also_degraded, metadata and voters, which the
// view does not contain. If the reporting node is the only member, it counts as alive, because a single node has no
// liveness lease.
Result<StatusInput> status_input(catalog::Snapshot& view, std::string cluster, std::string self);

// Returns the status without the jobs and the fields of extensions.
answers::ClusterStatus describe_status(const StatusInput& input);
// Returns the verdict about the member `id`, with names in place of the ids in its sentences.
answers::MayStop describe_may_stop(const StatusInput& input, const std::string& id, const MayStop& verdict);

}  // namespace hansa::cluster
