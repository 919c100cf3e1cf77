// Status reports of a node.
#include "cluster/status/status.h"
#include "node/real_node.h"

namespace hansa::node {

Result<cluster::StatusInput> RealNode::collect_status() {
  if (cluster_) return cluster_->collect_status();
  HANSA_TRY(auto view, catalog_->snapshot());
  HANSA_TRY(auto input, cluster::status_input(view, "", identity_.node));
  // A single node does not publish its load in a liveness record, so add the local values.
  const Status now = status();
  for (auto& member : input.members) {
    member.state.load.uploads = now.uploads;
    member.state.load.disk_total = now.disk_total;
    member.state.load.disk_available = now.disk_available;
    if (ports_.traffic == nullptr) continue;
    member.state.load.sent = ports_.traffic->sent();
    member.state.load.received = ports_.traffic->received();
  }
  if (traffic_) input.history = traffic_->show();
  if (now.missing_blobs > 0) {
    input.also_degraded.push_back("the last scrub found " + std::to_string(now.missing_blobs) +
                                  " referenced blobs missing; `hansa scrub` lists them");
  }
  return input;
}

io::Task<Result<std::string>> RealNode::cluster_status() {
  HANSA_CO_TRY(const auto input, collect_status());
  co_return cluster::status_json(input);
}

HealthSummary RealNode::health() {
  const auto input = collect_status();
  if (!input) return {};
  return {.health = cluster::health_of(*input), .under_replicated_blobs = cluster::under_replicated_blobs(*input)};
}

Status RealNode::status() {
  Status status;
  if (status.ready = ready(); !ready_) return status;
  status.uploads = registry_->open_uploads();
  status.refused_uploads = registry_->refused_uploads();
  status.swept_records = maintenance_->collector().swept_records();
  status.swept_blobs = maintenance_->collector().swept_blobs();
  status.expired_tags = maintenance_->retention().expired_tags();
  status.corrupt_blobs = corrupt_;
  status.missing_blobs = maintenance_->scrubber().missing_blobs();
  status.scrubbed_bytes = maintenance_->scrubber().scrubbed_bytes();
  status.since_scrub = maintenance_->scrubber().time_since_scrub();
  if (etcd_store_) status.metadata = etcd_store_->health();
  if (cluster_) {
    status.view_differences = cluster_->view_differences();
    status.redirects = cluster_->redirects();
    status.repair = cluster_->repair();
    const auto fetched = cluster_->fetched();
    status.fetched_blobs = fetched.blobs;
    status.fetched_bytes = fetched.bytes;
    const auto count = cluster_->count_members();
    status.members = count.all;
    status.members_alive = count.alive;
  }
  if (auto view = catalog_->snapshot()) {
    if (auto totals = view->totals()) {
      status.repositories = totals->repositories;
      status.manifests = totals->manifests;
    }
  }
  if (auto space = ports_.disk.space(options_.root)) {
    status.disk_total = space->total;
    status.disk_available = space->available;
  }
  return status;
}

}  // namespace hansa::node
