// OutcomeCounter counts how the calls of one kind end, so that a health check can notice trouble between its probes.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace hansa::io {

// Totals since the counter was created.
struct Outcomes {
  std::uint64_t begun = 0;
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
  std::uint64_t ignored = 0;  // Calls that show nothing about the service, such as cancelled ones.

  bool any_running() const { return begun > succeeded + failed + ignored; }
};

class OutcomeCounter {
 public:
  void begin() { begun_.fetch_add(1, std::memory_order_relaxed); }
  // Each call of begin() must be followed by one of these.
  void succeed() { succeeded_.fetch_add(1, std::memory_order_relaxed); }
  void fail() { failed_.fetch_add(1, std::memory_order_relaxed); }
  void ignore() { ignored_.fetch_add(1, std::memory_order_relaxed); }

  Outcomes totals() const { return {.begun = begun_, .succeeded = succeeded_, .failed = failed_, .ignored = ignored_}; }

 private:
  std::atomic<std::uint64_t> begun_ = 0;
  std::atomic<std::uint64_t> succeeded_ = 0;
  std::atomic<std::uint64_t> failed_ = 0;
  std::atomic<std::uint64_t> ignored_ = 0;
};

}  // namespace hansa::io
