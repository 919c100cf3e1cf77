// Takes sockets from a service manager such as systemd, and notifies it (Type=notify) with one datagram to
// NOTIFY_SOCKET, as described in sd_notify(3). It avoids libsystemd, which would add five libraries and a megabyte to a
// network-facing process (ADR 9).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/log.h"
#include "base/result.h"

namespace hansa::server {

// Sends `state`, such as "READY=1", "STOPPING=1" or "EXTEND_TIMEOUT_USEC=...". Does nothing if NOTIFY_SOCKET is unset,
// and never blocks. Fails with ErrorCode::io if the datagram is not accepted, and with ErrorCode::invalid if the
// address is too long or is neither an absolute path nor "@name". Thread-safe.
Result<void> notify_service_manager(std::string_view state);

// Like the above, but logs a failure.
void notify_service_manager(Logger& log, std::string_view state);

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
