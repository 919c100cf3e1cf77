// The health checks of a node's disk, metadata store and buckets (cluster/status/health_monitor.h). All referenced
// objects must outlive the checks. Private to this module.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/status/health_monitor.h"
#include "host/node/node.h"
#include "host/node/observed_store.h"
#include "store/meta/replica/replicated_store.h"

namespace hansa::node {

// Returns the checks that time the data directory, the CPU and the main bucket. They keep files open in that directory.
// On a bucket, a full disk fails only Ability::use_disk, because pushes continue while the view's changes fit in
// memory. Once the changes no longer fit, barrier_check() fails too.
std::vector<cluster::HealthCheck> machine_checks(const Ports& ports, const Options& options);
// Tests whether the blob store in `root` takes a small blob, while `headroom` and `further` bytes stay free.
cluster::HealthCheck disk_blobs_check(const Ports& ports, std::string root, std::uint64_t headroom,
                                      std::function<std::uint64_t()> further);
// Test barriers and commits.
cluster::HealthCheck barrier_check(const Ports& ports, meta::ReplicatedStore& store, ObservedStore& observed);
cluster::HealthCheck commit_check(const Ports& ports, meta::ReplicatedStore& store, ObservedStore& observed);
// Returns the check of the main bucket, and one for those of storage.subPaths if there are any.
std::vector<cluster::HealthCheck> bucket_checks(const Ports& ports, const BucketOptions& options);

}  // namespace hansa::node
