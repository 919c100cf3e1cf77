// Fits the connection and upload limits to the process's limit of open files. That limit is often only 1,024, and a
// client that exhausts it locks out all other clients.
#pragma once

#include <cstdint>

#include "base/log.h"
#include "host/config/limits.h"

namespace hansa::server {

// Raises the soft limit of open files to the hard limit and returns the result.
std::uint64_t raise_open_files();

// Returns the connection limit of the peer listener, given a limit of `files` open files. Only members get past the TLS
// handshake, but any host that reaches the port can open connections.
std::size_t member_connections(std::uint64_t files);

struct EffectiveLimits {
  config::Limits limits;             // No limit is higher than configured.
  std::size_t open_blobs = 0;        // Blob files that may stay open for later readers.
  std::size_t connection_files = 0;  // See http::Limits::files. 0 means that all connections can be active at once.

  // Returns how many connections can be active at once if there are no idle ones.
  std::size_t max_active() const;
};

// Lowers `wanted` until it fits into `files` open files. A connection needs a socket and, while it is active, the file
// that it sends. An upload needs the file that it writes. Idle connections cannot use up all files: a third of the
// connection limit can always be active.
EffectiveLimits fit_limits(config::Limits wanted, std::uint64_t files);

// Raises the limit of open files and returns the effective limits. Logs any reduction, as a warning if the operator
// configured the limits. If `member` is set, reserves files for peer connections.
EffectiveLimits find_limits(const config::Limits& wanted, bool member, Logger& log);

}  // namespace hansa::server
