#include "cluster/speed/speed_rule.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/json.h"
#include "base/strings.h"

namespace hansa::cluster {
namespace {

constexpr ResourceKind all_resource_kinds[] = {
    {io::Resource::disk_sync, "disk_sync", "a sync of its disk", std::chrono::milliseconds(50), 4},
    {io::Resource::disk_read, "disk_read", "a read from its disk", std::chrono::milliseconds(50), 4},
    {io::Resource::cpu, "cpu", "its wait for the CPU", std::chrono::milliseconds(30), 2},
    {io::Resource::link, "link", "a small transfer over its network link", std::chrono::milliseconds(50), 5},
    {io::Resource::bucket, "bucket", "its request to the bucket", std::chrono::milliseconds(250), 20}};

constexpr std::uint64_t max_latency_ms = 24ULL * 3600 * 1000;  // Keeps the arithmetic from overflowing.

constexpr std::pair<const char*, io::Latencies SpeedReport::*> speed_fields[] = {
    {"ms", &SpeedReport::latencies}, {"slow", &SpeedReport::slow}, {"suspected", &SpeedReport::suspected}};

io::Duration latency_from(std::uint64_t ms) {
  return std::chrono::milliseconds(static_cast<std::int64_t>(std::min(ms, max_latency_ms)));
}

std::uint64_t latency_ms(io::Duration latency) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(latency).count());
}

}  // namespace

std::span<const ResourceKind> resource_kinds() {
  return all_resource_kinds;
}

const ResourceKind& kind_of(io::Resource resource) {
  return *std::ranges::find(all_resource_kinds, resource, &ResourceKind::resource);
}

Json encode_speed(const SpeedReport& report) {
  Json out = {{"lag_ms", static_cast<std::uint64_t>(io::milliseconds_in(report.lag))}};
  if (report.link_busy) out["link_busy"] = true;
  for (const auto& [name, field] : speed_fields) {
    for (const auto& [resource, latency] : report.*field)
      out[name][std::string(kind_of(resource).name)] = latency_ms(latency);
  }
  return out;
}

SpeedReport decode_speed(const Json& json) {
  SpeedReport report{.lag = latency_from(json_number(json, "lag_ms")), .link_busy = json_flag(json, "link_busy")};
  for (const auto& [name, field] : speed_fields) {
    for (const ResourceKind& kind : all_resource_kinds) {
      if (const auto ms = find_json_number(json_member(json, name), kind.name))
        (report.*field)[kind.resource] = latency_from(*ms);
    }
  }
  return report;
}

std::optional<io::Duration> upper_median(std::vector<io::Duration> values) {
  if (values.empty()) return std::nullopt;
  std::ranges::sort(values);
  return values[values.size() / 2];
}

bool is_link_busy(io::Duration probe, io::Duration by_traffic) {
  return 2 * probe >= kind_of(io::Resource::link).floor && probe >= 2 * by_traffic;
}

std::optional<io::Duration> link_latency(const LinkProbe& probe) {
  const io::Duration latency = std::min(probe.took - lags_per_request * probe.lag, probe.by_traffic);
  if (probe.peers_are_loaded && latency >= kind_of(io::Resource::link).floor) return std::nullopt;
  return latency;
}

void SpeedTracker::add(io::Duration sample) {
  if (samples_.size() == speed_samples) samples_.pop_front();
  samples_.push_back(std::max(sample, io::Duration::zero()));
}

void SpeedTracker::add_unfinished(io::Duration so_far) {
  add(samples_.empty() ? so_far : std::max(so_far, samples_.back()));
}

std::optional<io::Duration> SpeedTracker::latency() const {
  return upper_median({samples_.begin(), samples_.end()});
}

bool SpeedTracker::is_unsettled() const {
  if (samples_.empty()) return false;  // The probes fail, and more of them would not help.
  const auto [low, high] = std::minmax({samples_.back(), *latency()});
  return 2 * high >= floor_ && (samples_.size() < speed_samples || high > 2 * low);
}

void SpeedTracker::judge(std::optional<io::Duration> others, int stale_rounds) {
  // A slow node must get below half of the threshold.
  const io::Duration own = latency().value_or(io::Duration::zero()) * (slow_ ? 2 : 1);
  const bool looks_slow = others && own >= std::max(floor_, slow_factor * *others);
  rounds_since_slow_ = slow_ ? 0 : std::min(rounds_since_slow_ + 1, rounds_to_forget);
  contrary_rounds_ = looks_slow == slow_ ? 0 : contrary_rounds_ + 1;
  if (contrary_rounds_ < (slow_ ? rounds_until_recovered << relapses_ : rounds_until_slow + stale_rounds)) return;
  slow_ = looks_slow;
  contrary_rounds_ = 0;
  if (slow_) relapses_ = rounds_since_slow_ < rounds_to_forget ? std::min(relapses_ + 1, max_relapses) : 0;
}

void keep_one_usable(io::PeerRecords::Map& records) {
  const auto is_usable = [](const auto& one) { return !one.second.is_avoided(); };
  if (std::ranges::any_of(records, is_usable)) return;
  for (auto& [id, record] : records) record.slow.clear();
}

std::string slow_cause(const io::PeerRecord& record) {
  std::string text;
  for (const auto& [resource, others] : record.slow) {
    const ResourceKind& kind = kind_of(resource);
    const auto own = record.latencies.find(resource);
    const bool lasts = own != record.latencies.end() && 2 * own->second >= std::max(kind.floor, slow_factor * others);
    strings::append_item(text, ", and ",
                         lasts ? fmt::format("{} takes {} ms (other members: {} ms)", kind.probe,
                                             latency_ms(own->second), latency_ms(others))
                               : fmt::format("{} took too long until recently", kind.probe));
  }
  return text;
}

}  // namespace hansa::cluster
