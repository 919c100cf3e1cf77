#include "cluster/membership/cluster_clock.h"

#include <fmt/core.h>

#include <algorithm>

namespace hansa::cluster {
namespace {

bool is_within_tolerance(io::Duration offset) {
  return std::chrono::abs(offset) < clock_tolerance;
}

ClockOffsets clocks_that_differ(const ClockOffsets& offsets, io::Duration reference) {
  ClockOffsets differing;
  for (const auto& [id, offset] : offsets) {
    if (!is_within_tolerance(offset - reference)) differing.emplace(id, offset - reference);
  }
  return differing;
}

}  // namespace

ClockVerdict judge_clocks(const ClockOffsets& offsets) {
  std::vector<io::Duration> sorted;
  for (const auto& [id, offset] : offsets) sorted.push_back(offset);
  if (sorted.empty()) return {};
  std::ranges::sort(sorted);
  const io::Duration median = sorted[sorted.size() / 2];
  ClockOffsets minority = clocks_that_differ(offsets, median);
  if (2 * minority.size() < offsets.size()) {
    return {.correction = is_within_tolerance(median) ? io::Duration() : median, .differing = std::move(minority)};
  }
  return {.has_majority = false,
          .skew = std::max(-sorted.front(), sorted.back()),
          .differing = clocks_that_differ(offsets, {})};
}

std::vector<std::string> clock_problems(const ClockVerdict& verdict) {
  const char* reference = verdict.has_majority ? "the majority, whose time the member uses instead"
                                               : "this member's clock, and no majority shows which one is right";
  std::vector<std::string> sentences;
  for (const auto& [id, offset] : verdict.differing) {
    sentences.push_back(fmt::format("the clock of member {} is {} s {} {}; synchronize the machines' clocks with NTP",
                                    id.value(),
                                    std::chrono::round<std::chrono::seconds>(std::chrono::abs(offset)).count(),
                                    offset > io::Duration() ? "ahead of" : "behind", reference));
  }
  return sentences;
}

io::WallTime ClusterClock::wall() const {
  const io::WallTime own = system_.wall();
  const io::WallTime origin = origin_.load(std::memory_order_relaxed);
  if (origin == no_origin) return own;
  const io::WallTime agreed = origin + system_.boot().since_boot;
  return is_within_tolerance(own - agreed) ? own : agreed;
}

void ClusterClock::record(const io::NodeId& peer, io::WallTime time, io::BootTime sent) {
  const io::BootTime now = system_.boot();
  if (now - sent > max_clock_round_trip) return;
  const MutexLock guard(mutex_);
  samples_[peer] = {.origin = time - (sent.since_boot + (now - sent) / 2), .taken = now};
}

void ClusterClock::update(const io::NodeId& self, const std::function<bool(const io::NodeId&)>& is_member) {
  const io::BootTime now = system_.boot();
  const io::WallTime own_origin = system_.wall() - now.since_boot;
  const MutexLock guard(mutex_);
  std::erase_if(samples_, [&](const auto& one) {
    return !is_member(one.first) || now - one.second.taken > max_clock_sample_age;
  });
  ClockOffsets offsets = {{self, io::Duration()}};
  for (const auto& [id, sample] : samples_) offsets.emplace(id, sample.origin - own_origin);
  verdict_ = judge_clocks(offsets);
  origin_ = samples_.empty() ? no_origin : own_origin + verdict_.correction;
  max_skew_ = std::min(verdict_.skew, max_tolerated_skew);
}

ClockVerdict ClusterClock::verdict() const {
  const MutexLock guard(mutex_);
  return verdict_;
}

}  // namespace hansa::cluster
