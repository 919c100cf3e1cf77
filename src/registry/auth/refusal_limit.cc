#include "registry/auth/refusal_limit.h"

#include <utility>

namespace hansa::auth {

RefusalLimit::~RefusalLimit() {
  report(unreported_);
}

bool RefusalLimit::admit(Source kind, const std::string& source) {
  report_if_due();
  const MutexLock lock(mutex_);
  // A window begins with its first line.
  if (windows_[0].lines + windows_[1].lines == 0) window_end_ = clock_.monotonic() + refusal_window;
  Window& window = windows_[std::to_underlying(kind)];
  if (window.lines < max_refusal_lines && window.by_source[source] < max_refusal_lines_per_source) {
    ++window.lines;
    ++window.by_source[source];
    return true;
  }
  ++unreported_;
  ++suppressed_;
  return false;
}

void RefusalLimit::report_if_due() {
  std::uint64_t count = 0;
  {
    const MutexLock lock(mutex_);
    if (clock_.monotonic() < window_end_) return;
    windows_ = {};
    count = std::exchange(unreported_, 0);
  }
  report(count);
}

void RefusalLimit::report(std::uint64_t count) {
  if (count > 0) audit_.warn("suppressed lines of refused requests", {{"count", count}});
}

}  // namespace hansa::auth
