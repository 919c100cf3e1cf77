#include "host/node/drain_driver.h"

#include "base/io/every.h"

namespace hansa::node {
namespace {

constexpr io::Duration drain_poll_interval = std::chrono::milliseconds(500);

}  // namespace

io::Task<void> DrainDriver::run() {
  return io::every(io::now_and_after(drain_poll_interval), [this] { return step(); });
}

Result<std::optional<catalog::Stored<catalog::NodeRecord>>> DrainDriver::own_record() const {
  return ports_.catalog.read(&catalog::Snapshot::node, node_);
}

io::Task<void> DrainDriver::step() {
  const auto own = own_record();
  if (!own || !*own) co_return;  // The view is loading.
  const catalog::NodeState state = (*own)->record.state;
  draining_ = state == catalog::NodeState::draining || state == catalog::NodeState::gone;
  if (!draining_) {
    drain_.reset();
    may_leave_at_ = 0;
    co_return;
  }
  auto remaining = co_await ports_.registry.hand_over_uploads();
  if (state == catalog::NodeState::draining) advance((*own)->mod, std::move(remaining));
}

void DrainDriver::advance(catalog::Revision revision, std::set<std::string> remaining) {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (!drain_ || drain_->revision != revision) {
    ports_.log.info("began to drain this node; /readyz fails but requests are still served");
    drain_ = Drain{.revision = revision, .began = now, .awaited = remaining};
  }
  std::erase_if(drain_->awaited, [&remaining](const std::string& id) { return !remaining.contains(id); });
  if (may_leave_at_ == revision || now - drain_->began < stop_delay_) return;
  const std::size_t count = drain_->awaited.size();
  if (count > 0 && now - drain_->began < max_drain_upload_wait) {
    if (wait_log_limiter_.count(ports_.clock.boot())) {
      ports_.log.info("waiting for uploads to finish or move to another member before leaving", {{"count", count}});
    }
    return;
  }
  if (count > 0) ports_.log.warn("timed out waiting for uploads; leaving the cluster anyway", {{"count", count}});
  may_leave_at_ = revision;
}

}  // namespace hansa::node
