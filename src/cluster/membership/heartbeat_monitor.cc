#include "cluster/membership/heartbeat_monitor.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cluster/json_fields.h"
#include "io/wait.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t max_ping_error_bytes = 512;

nlohmann::json encode_load(const MemberLoad& load) {
  return {{"uploads", load.uploads},
          {"disk_total", load.disk_total},
          {"disk_available", load.disk_available},
          {"applied", load.applied},
          {"sent", load.sent},
          {"received", load.received}};
}

MemberLoad load_in(const nlohmann::json& pong) {
  MemberLoad load;
  const auto figures = pong.find("load");
  if (figures == pong.end() || !figures->is_object()) return load;
  load.uploads = number_in(*figures, "uploads").value_or(0);
  load.disk_total = number_in(*figures, "disk_total").value_or(0);
  load.disk_available = number_in(*figures, "disk_available").value_or(0);
  load.applied = number_in(*figures, "applied").value_or(0);
  load.sent = number_in(*figures, "sent").value_or(0);
  load.received = number_in(*figures, "received").value_or(0);
  return load;
}

}  // namespace

void HeartbeatMonitor::serve(PeerDispatch& dispatch, std::string boot) {
  dispatch.on("ping",
              [this, boot = std::move(boot)](io::NodeId from, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
                co_return io::PeerResponse{.result = encode_pong(from, boot), .body = nullptr};
              });
}

std::string HeartbeatMonitor::encode_pong(const io::NodeId& from, const std::string& boot) {
  nlohmann::json out = {{"node", members_.self().value()},
                        {"boot", boot},
                        {"identifies", true},
                        {"sending", sending_->load(std::memory_order_relaxed)},
                        {"leaving", leaving_.load(std::memory_order_relaxed)}};
  if (!sample_load_) return out.dump();
  out["load"] = encode_load(report(members_.self()).load);
  if (const Report caller = report(from); caller.failed_pings >= failed_pings_to_report) out["error"] = caller.error;
  const auto members = members_.members();
  if (std::ranges::find(members, from, &MemberState::id) == members.end()) unknown_caller_ = true;
  return out.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

void HeartbeatMonitor::run(io::TaskScope& scope) {
  scope.spawn("heartbeats", loop(scope));
}

// Each ping is a separate task, so an unresponsive member does not delay the others.
io::Task<void> HeartbeatMonitor::loop(io::TaskScope& scope) {
  while (true) {
    Report own;
    if (sample_load_) own.load = sample_load_();
    record(members_.self(),
           {.at = clock_.monotonic(),
            .sending = sending_->load(std::memory_order_relaxed),
            .leaving = leaving_,
            .identifies = true},
           std::move(own));
    const auto members = members_.members();
    forget_all_but(members);
    for (const auto& member : members) {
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
      record(id,
             {.at = clock_.monotonic(),
              .sending = number_in(pong, "sending").value_or(0),
              .leaving = flag_in(pong, "leaving"),
              .identifies = flag_in(pong, "identifies")},
             {.load = load_in(pong),
              .failed_pings = 0,
              .error = {},
              .reverse_error = text_in(pong, "error").value_or("")});
    }
  }
  if (!response) record_failure(id, response.error());
  const MutexLock guard(mutex_);
  pings_in_flight_.erase(id);
}

void HeartbeatMonitor::record(const io::NodeId& id, Heartbeat heartbeat, Report report) {
  const MutexLock guard(mutex_);
  heartbeats_[id] = heartbeat;
  reports_[id] = std::move(report);
}

void HeartbeatMonitor::record_failure(const io::NodeId& id, const Error& error) {
  if (error.code == ErrorCode::cancelled) return;
  const bool slow = error.code == ErrorCode::timeout;
  const MutexLock guard(mutex_);
  Report& report = reports_[id];
  ++report.failed_pings;
  report.error = slow ? "no response in time" : error.message.substr(0, max_ping_error_bytes);
  report.reverse_error.clear();
  // A refused or broken connection invalidates the last response at once, so that a client that retries immediately is
  // not redirected to the same member. A single timeout does not, because the member may only be slow.
  const auto known = heartbeats_.find(id);
  if (!slow && known != heartbeats_.end()) known->second.unreachable = true;
}

// Stateless nodes have a new id at each start, so the maps would otherwise grow forever.
void HeartbeatMonitor::forget_all_but(const std::vector<MemberState>& members) {
  const auto is_former = [&](const auto& entry) {
    return entry.first != members_.self() && std::ranges::find(members, entry.first, &MemberState::id) == members.end();
  };
  const MutexLock guard(mutex_);
  std::erase_if(heartbeats_, is_former);
  std::erase_if(reports_, is_former);
}

HeartbeatMonitor::Report HeartbeatMonitor::report(const io::NodeId& id) const {
  const MutexLock guard(mutex_);
  const auto known = reports_.find(id);
  return known == reports_.end() ? Report() : known->second;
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
