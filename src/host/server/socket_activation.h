// Socket activation. A service manager such as systemd opens the listening socket and passes it to this process, as
// described in sd_listen_fds(3). The server then needs no privileges for a low port, and connections wait during a
// restart instead of being refused.
#pragma once

#include <cstdint>
#include <optional>

#include "base/log.h"
#include "base/result.h"

namespace hansa::server {

// Returns the descriptor of the socket that was passed to this process, or nullopt if there is none. The socket stays
// open until the process ends, and child processes do not inherit it. Fails with invalid(config) unless it is a single
// listening TCP socket on `port`. If `port` is 0, any port is accepted.
Result<std::optional<int>> activated_socket(std::uint16_t port, Logger& log);

}  // namespace hansa::server
