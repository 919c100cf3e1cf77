// Asks the kernel what it still has to send on a connection. May be called from any thread, and does not block.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hansa::http {

struct SendQueue {
  std::uint64_t bytes = 0;  // Written to the socket, and not yet acknowledged by the receiver.
  // Some of those bytes are unsent although the receiver's window has space for them. So congestion control holds them
  // back (RFC 5681), and not a slow reader. Always false before Linux 5.4, which does not report that window.
  bool held_by_network = false;
};

// Returns an empty queue if the kernel cannot tell.
SendQueue inspect_send_queue(int socket);

// Returns false if SendQueue::held_by_network is always false on this kernel.
bool can_detect_full_link();

// Returns a number of bytes that one write will almost certainly pass to the kernel whole, or 0 if it cannot tell.
std::size_t free_send_space(int socket);

}  // namespace hansa::http
