#include "extensions/history/limits.h"

#include <algorithm>
#include <limits>

namespace hansa::history {

std::uint64_t percent_of(std::uint64_t value, std::uint64_t percent) {
  constexpr std::uint64_t largest = std::numeric_limits<std::uint64_t>::max();
  return value / 100 >= largest / percent ? largest : value / 100 * percent + value % 100 * percent / 100;
}

std::uint64_t kept_bytes_limit(std::uint64_t quota) {
  return quota == 0 ? std::numeric_limits<std::uint64_t>::max() : percent_of(quota, 100 * kept_bytes_per_quota);
}

Refused refusal_of(const std::string& repository, std::uint64_t amount, std::uint64_t limit,
                   const std::map<std::string, std::uint64_t>& shares) {
  if (amount / hard_bound_factor >= limit) return Refused::group;
  const auto own = shares.find(repository);
  if (amount < limit || own == shares.end()) return Refused::nothing;
  const bool keeps_most = std::ranges::all_of(shares, [&](const auto& other) { return other.second <= own->second; });
  return keeps_most ? Refused::repository : Refused::nothing;
}

Shortage shortage_of(const Capacity& capacity) {
  // Collection takes time, so the holds must end well before the reserve is reached.
  const std::uint64_t wanted = std::max(
      {percent_of(capacity.disk_total, min_free_disk_percent), std::min(min_free_disk_bytes, capacity.disk_total / 3),
       std::min(capacity.disk_reserved + capacity.disk_reserved / 2, capacity.disk_total)});
  return {.disk_bytes = wanted - std::min(wanted, capacity.disk_available),
          .metadata = capacity.metadata_limit != 0 &&
                      capacity.metadata_used >= percent_of(capacity.metadata_limit, shortened_percent)};
}

}  // namespace hansa::history
