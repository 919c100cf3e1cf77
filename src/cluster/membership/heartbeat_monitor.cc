#include "cluster/membership/heartbeat_monitor.h"

#include <nlohmann/json.hpp>

#include "cluster/json_fields.h"
#include "io/wait.h"

namespace hansa::cluster {

void HeartbeatMonitor::serve(PeerDispatch& dispatch, std::string boot) {
  dispatch.on("ping",
              [this, boot = std::move(boot)](io::NodeId, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
                const nlohmann::json pong = {{"node", members_.self().value()},
                                             {"boot", boot},
                                             {"identifies", true},
                                             {"sending", sending_->load(std::memory_order_relaxed)},
                                             {"leaving", leaving_.load(std::memory_order_relaxed)}};
                co_return io::PeerResponse{.result = pong.dump(), .body = nullptr};
              });
}

void HeartbeatMonitor::run(io::TaskScope& scope) {
  scope.spawn("heartbeats", loop(scope));
}

// Each ping is a separate task, so an unresponsive member does not delay the others.
io::Task<void> HeartbeatMonitor::loop(io::TaskScope& scope) {
  while (true) {
    record(members_.self(), {.at = clock_.monotonic(),
                             .sending = sending_->load(std::memory_order_relaxed),
                             .leaving = leaving_,
                             .identifies = true});
    for (const auto& member : members_.members()) {
      if (member.id == members_.self()) continue;
      {
        const MutexLock guard(mutex_);
        if (!pings_in_flight_.insert(member.id).second) continue;
      }
      scope.spawn("ping", ping(member.id));
    }
    auto slept = co_await io::sleep_for(heartbeat_interval);
    if (!slept) co_return;
  }
}

io::Task<void> HeartbeatMonitor::ping(io::NodeId id) {
  auto call = peers_.call(id, {.verb = "ping", .arguments = "{}", .body = nullptr});
  const auto response = co_await io::with_deadline(heartbeat_timeout, std::move(call));
  if (response) {
    const auto pong = nlohmann::json::parse(response->result, nullptr, false);
    // Older versions do not send the fields "sending", "leaving" and "identifies".
    if (pong.is_object() && text_in(pong, "node") == id.value()) {
      record(id, {.at = clock_.monotonic(),
                  .sending = number_in(pong, "sending").value_or(0),
                  .leaving = flag_in(pong, "leaving"),
                  .identifies = flag_in(pong, "identifies")});
    }
  }
  const MutexLock guard(mutex_);
  pings_in_flight_.erase(id);
  // A refused or broken connection invalidates the last response at once, so that a client that retries immediately is
  // not redirected to the same member. A single timeout does not, because the member may only be slow.
  const bool unreachable =
      !response && response.error().code != ErrorCode::timeout && response.error().code != ErrorCode::cancelled;
  const auto known = heartbeats_.find(id);
  if (unreachable && known != heartbeats_.end()) known->second.unreachable = true;
}

void HeartbeatMonitor::record(const io::NodeId& id, Heartbeat heartbeat) {
  const MutexLock guard(mutex_);
  heartbeats_[id] = heartbeat;
}

bool HeartbeatMonitor::leaving(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = heartbeats_.find(id);
  return known != heartbeats_.end() && known->second.leaving;
}

bool HeartbeatMonitor::identifies(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = heartbeats_.find(id);
  return known == heartbeats_.end() || known->second.identifies;
}

std::optional<std::uint64_t> HeartbeatMonitor::fresh(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = heartbeats_.find(id);
  if (known == heartbeats_.end() || known->second.unreachable) return std::nullopt;
  if (clock_.monotonic() - known->second.at > heartbeat_ttl) return std::nullopt;
  return known->second.sending;
}

std::shared_ptr<const void> HeartbeatMonitor::sending(std::uint64_t bytes) {
  struct Handle {
    Handle(std::shared_ptr<std::atomic<std::uint64_t>> all, std::uint64_t count) : total(std::move(all)), bytes(count) {
      total->fetch_add(bytes, std::memory_order_relaxed);
    }
    ~Handle() { total->fetch_sub(bytes, std::memory_order_relaxed); }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;
    const std::shared_ptr<std::atomic<std::uint64_t>> total;
    const std::uint64_t bytes;
  };
  return std::make_shared<Handle>(sending_, bytes);
}

}  // namespace hansa::cluster
