// The health checks of a node's disk, metadata store and buckets (cluster/status/health_monitor.h). All referenced
// objects must outlive the checks. Private to this module.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/speed/speed_monitor.h"
#include "cluster/status/health_monitor.h"
#include "host/node/node.h"
#include "host/node/observed_store.h"
#include "store/meta/replica/replicated_store.h"

namespace hansa::node {

// Tests whether the directory `root` takes the writes of the metadata.
cluster::HealthCheck view_check(io::Disk& disk, std::string root);
// Does the same for a node on a bucket, with two checks. A full disk fails only Ability::use_disk, because pushes
// continue while the view's changes fit in memory. Any other write error fails Ability::write_view. Once the changes no
// longer fit, barrier_check() fails too.
std::vector<cluster::HealthCheck> stateless_view_checks(io::Disk& disk, const std::string& root);
// Tests whether the blob store in `root` takes a small blob, while `headroom` and `further` bytes stay free.
cluster::HealthCheck disk_blobs_check(io::Disk& disk, std::string root, std::uint64_t headroom,
                                      std::function<std::uint64_t()> further);
// Test barriers and commits.
cluster::HealthCheck barrier_check(meta::ReplicatedStore& store, ObservedStore& observed);
cluster::HealthCheck commit_check(meta::ReplicatedStore& store, ObservedStore& observed, io::Random& random);
// Returns the check of the main bucket, and one for those of storage.subPaths if there are any.
std::vector<cluster::HealthCheck> bucket_checks(const Ports& ports, const BucketOptions& options);

// Returns the probes of the speed of the disk, the CPU and the main bucket. They keep files open in the data directory.
cluster::SpeedProbes speed_probes(const Ports& ports, const Options& options);

}  // namespace hansa::node
