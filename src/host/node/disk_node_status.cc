// Status reports of a node.
#include "cluster/status/status.h"

#include <fmt/core.h>
#include "base/size_text.h"
#include "host/node/disk_node.h"

namespace hansa::node {

Result<cluster::StatusInput> DiskNode::collect_status() {
  if (cluster_) return cluster_->collect_status();
  HANSA_TRY(auto input, catalog_->read(cluster::status_input, "", identity_.node));
  // A single node does not publish its load in a liveness record, so add the local values.
  const Status now = status();
  for (auto& member : input.members) {
    member.state.alive = true;  // A full disk may have refused the liveness record.
    if (health_ && options_.check_health) member.condition = health_->condition();
    member.state.load.uploads = now.uploads;
    member.state.load.disk_total = now.disk_total;
    member.state.load.disk_available = now.disk_available;
    if (ports_.traffic == nullptr) continue;
    member.state.load.sent = ports_.traffic->sent();
    member.state.load.received = ports_.traffic->received();
    member.backlog = ports_.traffic->backlog();
    member.cut_downloads = ports_.traffic->cuts();
  }
  if (traffic_) input.history = traffic_->show();
  if (const std::uint64_t missing = maintenance_->scrubber().missing_blobs(); missing > 0) {
    input.also_degraded.push_back(fmt::format("the last scrub found {} missing; `hansa scrub` lists them",
                                              format_count(missing, "referenced blob", "referenced blobs")));
  }
  return input;
}

void DiskNode::add_status(Status& status) {
  status.corrupt_blobs = corrupt_;
  status.missing_blobs = std::max(status.missing_blobs, lost_.count());
  if (etcd_store_) status.metadata = etcd_store_->health();
  if (!cluster_) return;
  status.view_differences = cluster_->view_differences();
  status.redirects = cluster_->redirects();
  status.repair = cluster_->repair();
  const auto fetched = cluster_->fetched();
  status.fetched_blobs = fetched.blobs;
  status.fetched_bytes = fetched.bytes;
  if (const cluster::RemoteBlobs* remote = cluster_->remote_blobs()) {
    status.remote_bytes = remote->received_bytes();
    status.extra_copy_bytes = remote->copy_bytes();
  }
  const auto count = cluster_->count_members();
  status.members = count.all;
  status.members_alive = count.alive;
}

}  // namespace hansa::node
