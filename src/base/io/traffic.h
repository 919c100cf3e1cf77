// Counts the body bytes that a server has sent to and received from clients and peers since it started. Headers and
// framing are excluded. The counters are updated during a transfer and are used only for monitoring. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace hansa::io {

class Traffic {
 public:
  void add_sent(std::uint64_t bytes) { sent_.fetch_add(bytes, std::memory_order_relaxed); }
  void add_received(std::uint64_t bytes) { received_.fetch_add(bytes, std::memory_order_relaxed); }
  std::uint64_t sent() const { return sent_.load(std::memory_order_relaxed); }
  std::uint64_t received() const { return received_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> sent_ = 0;
  std::atomic<std::uint64_t> received_ = 0;
};

}  // namespace hansa::io
