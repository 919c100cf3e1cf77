// RequestTrace has the ID of a request and the time that the request has waited in each phase. It reaches all code that
// works for the request through the TaskContext, and supplies both the log lines and the histogram of waits (ADR 140).
//
//   const io::InPhase phase(co_await io::current_context(), io::Phase::barrier);
//
// The time of a phase starts when the task first suspends in it, so a phase without a wait reads no clock. Each moment
// belongs to at most one phase.
//
// Thread safety: only the task that the request is waiting for may change a trace. Tasks beside it only read the ID.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/clock.h"
#include "base/log.h"

namespace hansa::io {

// What a request can wait for. See docs/reference/metrics.md.
enum class Phase : std::uint8_t {
  barrier,
  commit,
  disk_sync,
  replica,
  peer,
  bucket,
  upstream,
  login,
  queue,
  // The last two depend on the client, so only the log has them.
  receive,  // The body of the request.
  send,     // The response.
};
// The fields of a log line, in the order of the enumeration.
inline constexpr std::array<std::string_view, 11> phase_fields = {
    "barrier_ms",  "commit_ms", "disk_sync_ms", "replica_ms", "peer_ms", "bucket_ms",
    "upstream_ms", "login_ms",  "queue_ms",     "receive_ms", "send_ms"};
inline constexpr std::size_t server_phases = std::to_underlying(Phase::receive);

constexpr std::string_view name_of(Phase phase) {
  const std::string_view field = phase_fields[std::to_underlying(phase)];
  return field.substr(0, field.rfind('_'));
}

// The line of a request that takes this long has the times of its phases.
inline constexpr Duration slow_request = std::chrono::seconds(1);

// Returns milliseconds, rounded to microseconds.
constexpr double precise_milliseconds(Duration duration) {
  return static_cast<double>(std::chrono::round<std::chrono::microseconds>(duration).count()) / 1000;
}

class RequestTrace {
 public:
  // Why a login has failed. The client gets a uniform message instead.
  struct RefusedLogin {
    std::string user;  // Empty unless the name is known not to be a secret.
    std::string reason;
  };

  RequestTrace() = default;  // Measures nothing.
  RequestTrace(std::string id, const Clock& clock) : id_(std::move(id)), clock_(&clock) {}

  const std::string& id() const { return id_; }
  bool is_timed() const { return clock_ != nullptr; }
  std::optional<Phase> phase() const { return phase_; }
  // Returns zero if the request did not wait in this phase.
  Duration waited(Phase phase) const { return waited_[std::to_underlying(phase)]; }

  // Calls `write` with one LogField for each phase. The fields of phases without a wait are omitted from the line.
  template <class Write>
  void with_phase_fields(Write write) const {
    [&]<std::size_t... i>(std::index_sequence<i...>) {
      write(LogField::only_if(waited_[i] > Duration(), {phase_fields[i], precise_milliseconds(waited_[i])})...);
    }(std::make_index_sequence<phase_fields.size()>());
  }

  std::optional<RefusedLogin> refused_login;

 private:
  friend class InPhase;
  friend class TaskContext;

  void note_suspension() {
    if (phase_ && !since_) since_ = clock_->monotonic();
  }
  void switch_to(std::optional<Phase> next) {
    if (since_) waited_[std::to_underlying(*phase_)] += clock_->monotonic() - *since_;
    since_.reset();
    phase_ = next;
  }

  std::string id_;
  const Clock* clock_ = nullptr;
  std::optional<Phase> phase_;
  std::optional<MonotonicTime> since_;
  std::array<Duration, phase_fields.size()> waited_ = {};
};

}  // namespace hansa::io
