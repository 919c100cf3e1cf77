// The system's limit of open files, which bounds connections before any limit of ours does: a process often gets 1,024
// of them, and a client that takes those keeps everybody out.
#pragma once

#include <cstdint>

#include "base/log.h"
#include "config/limits.h"

namespace hansa::server {

// Sets the limit of this process as high as it may be. Returns it.
std::uint64_t raise_open_files();

// How many connections members may have here, of so many open files; nobody else gets in beyond a TLS handshake, but
// anybody who reaches the port may make those.
std::size_t member_connections(std::uint64_t files);

struct Fitted {
  config::Limits limits;             // each at most what is wanted
  std::size_t open_blobs = 0;        // files that may be kept open for the next reader
  std::size_t connection_files = 0;  // as http::Limits::files; 0: every connection can be at work at once

  // How many connections can be at work at once, where no others wait.
  std::size_t at_work() const;
};

// Pure: what `files` open files leave room for. A connection needs its socket, and while it is at work the file that it
// sends; an upload needs the file that it writes. Connections that wait never take all: a third of as many as there may
// be can always be at work.
Fitted fit(config::Limits wanted, std::uint64_t files);

// The limits in force for this process, whose limit of open files it raises. What the system does not allow is logged,
// as a warning if somebody asked for it. `member`: of a cluster, whose other members need connections too.
Fitted find_limits(const config::Limits& wanted, bool member, Logger& log);

}  // namespace hansa::server
