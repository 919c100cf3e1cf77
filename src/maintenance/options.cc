#include "maintenance/options.h"

#include <algorithm>

#include "catalog/catalog.h"

namespace hansa::maintenance {
namespace {

// A process must run for two ticks before it may remove blob files, and some nodes run only a few hours a day.
constexpr io::Duration longest_tick = std::chrono::hours(1);

}  // namespace

io::Duration tick_length(const Options& options) {
  const io::Duration untagged = options.untagged_grace == io::Duration::zero() ? options.grace : options.untagged_grace;
  const io::Duration tick = std::max(std::min(options.grace, untagged), smallest_grace) / catalog::ticks_per_grace;
  return std::min<io::Duration>(tick, longest_tick);
}

io::Duration first_wait(const Options& options, io::Duration interval) {
  return std::min(interval, std::max<io::Duration>(std::chrono::hours(1), 3 * tick_length(options)));
}

}  // namespace hansa::maintenance
