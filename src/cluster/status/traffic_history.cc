#include "cluster/status/traffic_history.h"

#include <algorithm>

namespace hansa::cluster {
namespace {

std::uint64_t step_of(io::MonotonicTime time) {
  return static_cast<std::uint64_t>(std::max(time.since_origin, io::Duration::zero()) / history_step);
}

double seconds(io::Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

io::MonotonicTime start_of(std::uint64_t step) {
  return {history_step * static_cast<std::int64_t>(step)};
}

std::uint64_t rate(double bytes) {
  return static_cast<std::uint64_t>(bytes / seconds(history_step));
}

}  // namespace

TrafficHistory::Cell& TrafficHistory::cell(Series& series, Step step) {
  Cell& place = series.cells[step % kept_steps];
  if (place.step != step) place = Cell{.step = step};
  place.known = true;
  return place;
}

// Spreads the bytes proportionally over the steps between `from` and `to`. Drops the part before the oldest kept step.
void TrafficHistory::spread(Series& series, double sent, double received, io::MonotonicTime from,
                            io::MonotonicTime to) {
  const Step last = step_of(to);
  if (from >= to) from = to + io::Duration(-1);
  const double whole = seconds(to - from);
  for (Step step = step_of(from); step <= last; ++step) {
    if (last - step >= kept_steps) continue;
    const io::MonotonicTime begin = std::max(from, start_of(step));
    const io::MonotonicTime end = std::min(to, start_of(step + 1));
    const double part = seconds(end - begin) / whole;
    Cell& place = cell(series, step);
    place.sent += sent * part;
    place.received += received * part;
  }
}

void TrafficHistory::add_sample(Series& series, const Sample& sample, io::MonotonicTime now, io::Duration max_spread) {
  const bool restarted = sample.boot != series.boot || sample.sent < series.sent || sample.received < series.received;
  const std::uint64_t sent = restarted ? sample.sent : sample.sent - series.sent;
  const std::uint64_t received = restarted ? sample.received : sample.received - series.received;
  cell(series, step_of(now));
  if (sent + received > 0) {
    // After a gap in the samples, the traffic may have occurred at any time during the gap.
    const bool after_gap = now - series.sampled > history_spread;
    const io::MonotonicTime recent = std::max(series.changed, now + -max_spread);
    spread(series, static_cast<double>(sent), static_cast<double>(received), after_gap ? series.sampled : recent, now);
    series.changed = now;
  }
  series.boot = sample.boot;
  series.sent = sample.sent;
  series.received = sample.received;
  series.sampled = now;
}

void TrafficHistory::record(const std::vector<Sample>& members, io::MonotonicTime now) {
  if (!first_) first_ = now;
  members_ = std::min(members.size(), history_members);
  const Step newest = step_of(now);
  std::erase_if(series_,
                [newest](const auto& entry) { return newest - step_of(entry.second.sampled) > history_steps; });
  for (const Sample& sample : members) {
    const auto found = series_.find(sample.id);
    if (found != series_.end()) {
      add_sample(found->second, sample, now, scaled_interval(history_spread, members_));
      continue;
    }
    if (series_.size() >= history_members) continue;
    // Traffic from before the first sample is not attributed to any step.
    Series& fresh = series_[sample.id];
    fresh.boot = sample.boot;
    fresh.sent = sample.sent;
    fresh.received = sample.received;
    fresh.sampled = fresh.changed = now;
    cell(fresh, step_of(now));
  }
}

std::vector<TrafficHistory::Member> TrafficHistory::show(io::MonotonicTime now) const {
  std::vector<Member> out;
  if (!first_) return out;
  const Step end = step_of(now + -scaled_interval(history_settle, members_));  // The first step that is not shown.
  const Step begin = std::max(step_of(*first_), end - std::min<Step>(end, history_steps));
  for (const auto& [id, series] : series_) {
    Member member{.id = id, .sent = {}, .received = {}};
    bool any = false;
    for (Step step = begin; step < end; ++step) {
      const Cell& place = series.cells[step % kept_steps];
      const bool known = place.known && place.step == step;
      any = any || known;
      member.sent.push_back(known ? std::optional(rate(place.sent)) : std::nullopt);
      member.received.push_back(known ? std::optional(rate(place.received)) : std::nullopt);
    }
    if (any) out.push_back(std::move(member));
  }
  return out;
}

}  // namespace hansa::cluster
