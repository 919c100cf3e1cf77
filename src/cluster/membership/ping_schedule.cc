#include "cluster/membership/ping_schedule.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/membership/scaling.h"

namespace hansa::cluster {

std::vector<io::NodeId> choose_pings(std::vector<PingCandidate> candidates, std::size_t peers) {
  std::vector<io::NodeId> chosen;
  if (peers <= max_fan_out) {
    for (PingCandidate& candidate : candidates) chosen.push_back(std::move(candidate.id));
    return chosen;
  }
  const auto by_age = [](const PingCandidate& one) { return std::tuple(one.last_round, one.order); };
  const auto by_urgency = [](const PingCandidate& one) { return std::tuple(one.urgency, one.last_round, one.order); };
  const auto limited = std::ranges::partition(
      candidates, [](const PingCandidate& one) { return one.urgency == PingUrgency::record_changed; });
  const auto end = candidates.end();
  auto next = limited.begin();
  const auto after = [&](std::size_t count) { return next + std::min(static_cast<std::ptrdiff_t>(count), end - next); };
  std::ranges::partial_sort(next, after(rotating_pings), end, {}, by_age);
  next = after(rotating_pings);
  const auto last = after(max_fan_out - rotating_pings);
  std::ranges::partial_sort(next, last, end, {}, by_urgency);
  while (next != last && next->urgency != PingUrgency::routine) ++next;
  for (auto one = candidates.begin(); one != next; ++one) chosen.push_back(std::move(one->id));
  return chosen;
}

std::uint64_t max_skipped_rounds(std::size_t peers) {
  return peers <= max_fan_out ? 0 : (peers - 1) / rotating_pings;
}

}  // namespace hansa::cluster
