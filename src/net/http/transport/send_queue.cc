#include "net/http/transport/send_queue.h"

#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

namespace hansa::http {
namespace {

// glibc's tcp_info lacks the newer fields, and <linux/tcp.h> conflicts with <netinet/tcp.h>. These are the indexes of
// tcpi_snd_mss, tcpi_notsent_bytes and tcpi_snd_wnd in the kernel's structure, which only grows at its end.
constexpr std::size_t tcp_segment_size = 4;
constexpr std::size_t tcp_unsent = 36;
constexpr std::size_t tcp_receive_window = 57;
using TcpInfo = std::array<std::uint32_t, tcp_receive_window + 1>;

}  // namespace

bool can_detect_full_link() {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return true;  // Nothing is known, so there is nothing to warn about.
  TcpInfo info{};
  socklen_t length = sizeof info;
  const bool is_complete =
      ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, info.data(), &length) == 0 && length == sizeof info;
  ::close(socket);
  return is_complete;
}

SendQueue inspect_send_queue(int socket) {
  int queued = 0;
  if (::ioctl(socket, SIOCOUTQ, &queued) != 0 || queued <= 0) return {};
  SendQueue queue{.bytes = static_cast<std::uint64_t>(queued)};

  TcpInfo info{};
  socklen_t length = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, info.data(), &length) != 0) return queue;
  if (info[tcp_unsent] == 0 || info[tcp_unsent] >= queue.bytes) return queue;
  const std::uint64_t in_flight = queue.bytes - info[tcp_unsent];
  queue.held_by_network = in_flight + 2ULL * info[tcp_segment_size] <= info[tcp_receive_window];
  return queue;
}

// The kernel takes bytes until its send buffer is full, or until TCP_NOTSENT_LOWAT of them are unsent (tcp(7)).
std::size_t free_send_space(int socket) {
  std::array<std::uint32_t, SK_MEMINFO_VARS> memory{};
  socklen_t length = sizeof memory;
  if (::getsockopt(socket, SOL_SOCKET, SO_MEMINFO, memory.data(), &length) != 0) return 0;
  const std::uint32_t capacity = memory[SK_MEMINFO_SNDBUF];
  const std::uint32_t queued = memory[SK_MEMINFO_WMEM_QUEUED];
  // The buffer also holds the kernel's own data about each packet, which may be as large as a small packet.
  const std::size_t space = (capacity - std::min(capacity, queued)) / 2;
  int limit = 0;
  int unsent = 0;
  length = sizeof limit;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &limit, &length) != 0 || limit <= 0) return space;
  if (::ioctl(socket, SIOCOUTQNSD, &unsent) != 0) return 0;
  return std::min(space, static_cast<std::size_t>(limit - std::min(limit, unsent)));
}

}  // namespace hansa::http
