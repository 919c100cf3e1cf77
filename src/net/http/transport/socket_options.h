// The TCP options of every HTTP connection, to clients and between members.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace hansa::http {

// Ignores failures, because a Unix socket has none of these options.
inline void set_connection_options(int descriptor) {
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  // A full link drops many packets. A handshake, a header or a call between members is too short for a fast
  // retransmission, and TCP doubles its pause after each loss, so that six losses in a row cost 13 seconds. With this
  // option the first pauses stay equal while fewer than four packets are in flight (Linux, networking/tcp-thin.rst).
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof on);
}

}  // namespace hansa::http
