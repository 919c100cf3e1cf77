// Takes sockets from a service manager such as systemd, and notifies it (Type=notify) with one datagram to
// NOTIFY_SOCKET, as described in sd_notify(3). It avoids libsystemd, which would add five libraries and a megabyte to a
// network-facing process.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/result.h"

namespace hansa::server {

// Sends `state`, such as "READY=1", "STOPPING=1" or "EXTEND_TIMEOUT_USEC=...". Does nothing if NOTIFY_SOCKET is unset,
// and never blocks. Fails with ErrorCode::io if the datagram is not accepted, and with ErrorCode::invalid if the
// address is too long or is neither an absolute path nor "@name". Thread-safe.
Result<void> notify_service_manager(std::string_view state);

// Like the above, but logs a failure.
void notify_service_manager(Logger& log, std::string_view state);

// After a member has waited this long for other members, its start counts as finished.
inline constexpr io::Duration max_wait_for_members = std::chrono::seconds(15);

// Tells the service manager how far the start is. `systemctl restart` returns at READY=1, and a tool then restarts the
// next host, so READY=1 is sent only when the node is ready. Until then, the reason is the unit's status, and the
// timeout of the start is extended.
//
// The exception is a member that needs others to start first, as after a stop of the whole cluster. A tool that starts
// the hosts in turn would wait for the first one for ever, so that member sends READY=1 after max_wait_for_members.
//
// Thread safety: not thread-safe. `log` must outlive the object.
class StartNotifier {
 public:
  explicit StartNotifier(Logger& log) : log_(log) {}

  // Reports why the node is not ready, or with an empty `reason` that it is. Call it at least every few seconds.
  void update(io::MonotonicTime now, const std::string& reason, bool waits_for_members);
  // Returns true once the node has been ready. No further update is needed then.
  bool finished() const { return status_ == ""; }

 private:
  Logger& log_;
  std::optional<std::string> status_;  // The last reason that was sent.
  std::optional<io::MonotonicTime> waiting_since_;
  io::MonotonicTime extend_from_;
  bool sent_ready_ = false;
};

// Returns whether systemd has connected `descriptor` to its journal (JOURNAL_STREAM in systemd.exec(5)).
bool is_journal(int descriptor);
// Returns the start of a line, such as "<4>", that the journal removes and records as its priority (sd-daemon(3)).
std::string_view journal_prefix(LogLevel level);

// Socket activation. A service manager such as systemd opens the listening socket and passes it to this process, as
// described in sd_listen_fds(3). The server then needs no privileges for a low port, and connections wait during a
// restart instead of being refused.
// Returns the descriptor of the socket that was passed to this process, or nullopt if there is none. The socket stays
// open until the process ends, and child processes do not inherit it. Fails with invalid(config) unless it is a single
// listening TCP socket on `port`. If `port` is 0, any port is accepted.
Result<std::optional<int>> activated_socket(std::uint16_t port, Logger& log);

}  // namespace hansa::server
