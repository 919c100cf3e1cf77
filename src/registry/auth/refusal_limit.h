// RefusalLimit bounds the lines that refused requests add to the audit log, and counts those that it suppresses.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mutex.h"

namespace hansa::auth {

// Users and callers without a login have separate limits, so that wrong passwords cannot hide what a user has tried.
inline constexpr io::Duration refusal_window = std::chrono::minutes(1);
inline constexpr std::size_t max_refusal_lines = 300;            // In each window, for each of the two kinds.
inline constexpr std::size_t max_refusal_lines_per_source = 60;  // In each window, for one user or address.

class RefusalLimit {
 public:
  enum class Source : std::uint8_t { address, user };

  // Both arguments must outlive this object.
  RefusalLimit(const io::Clock& clock, Logger& audit) : clock_(clock), audit_(audit) {}
  ~RefusalLimit();  // Reports the lines that the current window has suppressed.

  // Returns true if the caller may write one line.
  bool admit(Source kind, const std::string& source);
  // If the window has ended, writes one line with the number of its suppressed lines. Call it about once a second.
  void report_if_due();
  std::uint64_t suppressed() const { return suppressed_; }  // Since the start.

 private:
  struct Window {
    std::size_t lines = 0;
    std::map<std::string, std::size_t> by_source;  // Only sources with a line have an entry.
  };
  void report(std::uint64_t count);

  const io::Clock& clock_;
  Logger& audit_;
  std::atomic<std::uint64_t> suppressed_ = 0;
  Mutex mutex_;
  io::MonotonicTime window_end_ HANSA_GUARDED_BY(mutex_);
  std::array<Window, 2> windows_ HANSA_GUARDED_BY(mutex_);  // Indexed by Source.
  std::uint64_t unreported_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::auth
