// What a node says of itself.
#include "cluster/status/status.h"
#include "node/real_node.h"

namespace hansa::node {

io::Task<Result<std::string>> RealNode::cluster_status() {
  if (side_) co_return co_await side_->status();
  HANSA_CO_TRY(auto view, catalog_->snapshot());
  HANSA_CO_TRY(auto input, cluster::status_input(view, "", identity_.node));
  // A single node gives no sign of life: what it would say is known here.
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
  co_return cluster::status_json(input);
}

Status RealNode::status() {
  Status status;
  if (status.ready = ready(); !ready_) return status;
  status.uploads = registry_->open_uploads();
  status.refused_uploads = registry_->refused_uploads();
  status.swept_records = upkeep_->swept_records();
  status.swept_blobs = upkeep_->swept_blobs();
  status.expired_tags = upkeep_->expired_tags();
  status.corrupt_blobs = corrupt_;
  status.missing_blobs = upkeep_->missing_blobs();
  status.scrubbed_bytes = upkeep_->scrubbed_bytes();
  status.since_scrub = upkeep_->since_scrub();
  if (shared_) status.metadata = shared_->health();
  if (side_) {
    status.view_differences = side_->view_differences();
    status.redirects = side_->redirects();
    status.repair = side_->repair();
    const auto fetched = side_->fetched();
    status.fetched_blobs = fetched.blobs;
    status.fetched_bytes = fetched.bytes;
    const auto count = side_->count_members();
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
