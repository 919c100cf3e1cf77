#include "net/http/transport/send_queue.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <array>

namespace hansa::http {

SendQueue inspect_send_queue(int socket) {
  int queued = 0;
  if (::ioctl(socket, SIOCOUTQ, &queued) != 0 || queued <= 0) return {};
  SendQueue queue{.bytes = static_cast<std::uint64_t>(queued)};

  // glibc's tcp_info lacks the newer fields, and <linux/tcp.h> conflicts with <netinet/tcp.h>. These are the indexes of
  // tcpi_snd_mss, tcpi_notsent_bytes and tcpi_snd_wnd in the kernel's structure, which only grows at its end.
  constexpr std::size_t segment_size = 4;
  constexpr std::size_t unsent = 36;
  constexpr std::size_t receive_window = 57;
  std::array<std::uint32_t, receive_window + 1> info{};
  socklen_t length = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, info.data(), &length) != 0) return queue;
  if (info[unsent] == 0 || info[unsent] >= queue.bytes) return queue;
  const std::uint64_t in_flight = queue.bytes - info[unsent];
  queue.held_by_network = in_flight + 2ULL * info[segment_size] <= info[receive_window];
  return queue;
}

}  // namespace hansa::http
