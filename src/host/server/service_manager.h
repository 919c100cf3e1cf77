// Notifies a service manager such as systemd (Type=notify) with one datagram to NOTIFY_SOCKET, as described in
// sd_notify(3). It avoids libsystemd, which would add five libraries and a megabyte to a network-facing process (ADR
// 9).
#pragma once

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

}  // namespace hansa::server
