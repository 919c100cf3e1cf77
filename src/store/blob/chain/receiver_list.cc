#include "store/blob/chain/receiver_list.h"

#include <algorithm>
#include <utility>

namespace hansa::chain {
namespace {

// One report may be misleading, because the report of the source covers another second.
constexpr std::size_t reports_per_judgement = 2;
// A receiver falls behind if its source receives this many times as fast, and is ahead by so many seconds.
constexpr double lag_factor = 1.25;
constexpr double min_lag_seconds = 0.25;
// If the source is far ahead, for example because it is complete, its own rate says nothing. Its reader is then
// compared with the fastest receiver, and more generously.
constexpr double lag_factor_of_best = 3;
constexpr double min_backlog_seconds = 2;

}  // namespace

Result<Reply> ReceiverList::answer(const std::string& node, Report report, io::MonotonicTime now) {
  if (entries_.size() >= max_receivers && !places_.contains(node)) {
    return make_error(ErrorCode::too_many, Subject::blob, "too many nodes are receiving this blob");
  }
  const Place place = place_of(node, now);
  const Place previous = entries_[place].source;
  record(place, std::move(report), now);
  const Entry& entry = entries_[place];
  const auto suspect = places_.find(entry.report.suspect);
  Reply reply{.urgent = urgent_,
              .suspect_is_culprit = suspect != places_.end() && entries_[suspect->second].is_culprit()};
  if (entry.report.complete || entry.report.gone) {
    reply.others_receive = has_receivers(now);
    return reply;
  }

  if (sample_rate(place, now)) judge_speed(place, now);
  judge_stall(place);
  if (should_replace_head(place, now)) {
    Entry& head = entries_[entry.source];
    head.slow_until = now + demotion_time;
    ++replaced_heads_;
    assign(place, head.source);
  } else {
    assign(place, choose_source(entries_, place, previous, now));
  }
  reply.source = entry.source == from_origin ? std::string(origin) : entries_[entry.source].node;
  return reply;
}

void ReceiverList::offer(const std::string& node, Report report, io::MonotonicTime now) {
  const Place place = place_of(node, now);
  const Entry& entry = entries_[place];
  const bool is_recent = entry.is_live(now) && now - entry.reported_at < report_interval * 3 / 2;
  if (is_recent && entry.report.complete == report.complete) return;
  entries_[place].has_withheld = false;
  report.restarts = std::max(report.restarts, entry.report.restarts);
  record(place, std::move(report), now);
  sample_rate(place, now);
}

bool ReceiverList::has_receivers(io::MonotonicTime now) const {
  return std::ranges::any_of(entries_, [now](const Entry& entry) {
    return entry.has_reported && !entry.report.complete && !entry.report.gone &&
           now - entry.reported_at < report_lifetime;
  });
}

Place ReceiverList::place_of(const std::string& node, io::MonotonicTime now) {
  if (node == origin) return from_origin;
  const auto [known, is_new] = places_.try_emplace(node, entries_.size());
  if (is_new) {
    entries_.push_back({.node = node, .listed_at = now});
    progress_.emplace_back();
  }
  return known->second;
}

void ReceiverList::record(Place place, Report report, io::MonotonicTime now) {
  Place source = from_nowhere;
  const bool has_source = report.source && !report.complete && !report.gone;
  if (has_source && (entries_.size() < max_receivers || *report.source == origin || places_.contains(*report.source))) {
    source = place_of(*report.source, now);
  }
  Entry& entry = entries_[place];
  if (!entry.has_reported) entry.listed_at = now;
  if (!entry.has_reported || report.received < entry.report.received) {  // It begins, or begins again.
    progress_[place] = {.sampled_at = now, .sampled_bytes = report.received};
    entry.rate = 0;
    entry.avoids.clear();
  }
  report.failed.resize(std::min(report.failed.size(), max_failed_sources));
  for (const std::string& name : report.failed) {
    const auto failed = places_.find(name);
    if (failed == places_.end() || std::ranges::count(entry.avoids, failed->second) > 0) continue;
    entry.avoids.push_back(failed->second);
    if (failed->second == entry.source) entries_[entry.source].has_failed = true;
  }
  if (const auto suspect = places_.find(report.suspect); suspect != places_.end()) {
    entries_[suspect->second].is_accused = true;
  }
  urgent_ = urgent_ || report.urgent;
  entry.report = std::move(report);
  entry.source = source == place ? from_nowhere : source;
  entry.has_reported = true;
  entry.has_failed = false;
  entry.reported_at = now;
}

// Returns false if the previous sample is too recent.
bool ReceiverList::sample_rate(Place place, io::MonotonicTime now) {
  Entry& entry = entries_[place];
  Progress& progress = progress_[place];
  const std::chrono::duration<double> elapsed = now - progress.sampled_at;
  if (elapsed < report_interval / 2 || entry.report.complete) return false;
  entry.rate = static_cast<double>(entry.report.received - progress.sampled_bytes) / elapsed.count();
  best_rate_ = std::max(best_rate_, entry.rate);
  progress.sampled_at = now;
  progress.sampled_bytes = entry.report.received;
  ++progress.samples;
  return true;
}

// The cause of a lag may be at either end. It is the reader, unless another reader has lagged behind the same source.
void ReceiverList::judge_speed(Place place, io::MonotonicTime now) {
  Entry& entry = entries_[place];
  if (entry.source >= entries_.size()) return;
  Entry& source = entries_[entry.source];
  const double gap = source.expected_bytes(now) - static_cast<double>(entry.report.received);
  const bool falls_behind = source.rate > lag_factor * entry.rate && gap > min_lag_seconds * source.rate;
  const bool stays_behind = best_rate_ > lag_factor_of_best * entry.rate && gap > min_backlog_seconds * entry.rate;
  const bool lags = (falls_behind && !source.report.complete) || (stays_behind && entry.rate > 0);
  Progress& progress = progress_[place];
  progress.lagging = lags && source.is_live(now) ? progress.lagging + 1 : 0;
  if (progress.lagging < reports_per_judgement) return;
  if (entry.lagged_behind == from_nowhere) {
    entry.lagged_behind = entry.source;
    if (++progress_[entry.source].complaints > 1) {
      source.slow_until = now + demotion_time;
      progress.lagging = 0;
      return;
    }
  }
  entry.slow_until = now + demotion_time;
}

// A source that claims to have more bytes and sends none has failed, whatever it reports.
void ReceiverList::judge_stall(Place place) {
  Entry& entry = entries_[place];
  const bool is_starved = entry.is_stalled() && entry.source < entries_.size() &&
                          entries_[entry.source].report.received > entry.report.received;
  std::size_t& starved = progress_[place].starved;
  starved = is_starved ? starved + 1 : 0;
  if (starved < reports_per_judgement) return;
  entry.avoids.push_back(entry.source);
  entries_[entry.source].has_failed = entries_[entry.source].has_withheld = true;
}

bool ReceiverList::should_replace_head(Place place, io::MonotonicTime now) const {
  const Entry& entry = entries_[place];
  if (replaced_heads_ >= max_replaced_heads || progress_[place].samples < reports_per_judgement) return false;
  if (entry.source >= entries_.size() || entry.is_demoted(now) || entry.rate == 0) return false;
  const Entry& head = entries_[entry.source];
  // A head that forwards from a window could not continue at the end of the chain.
  if (!head.is_live(now) || head.report.first > 0) return false;
  if (head.source != from_origin) {
    if (head.source == from_nowhere || std::ranges::count(entry.avoids, head.source) > 0) return false;
    const Entry& root = entries_[head.source];
    if (!root.report.complete || !root.is_live(now) || root.is_culprit()) return false;
  }
  const double left = static_cast<double>(entry.report.size) - static_cast<double>(entry.report.received);
  // Bytes may arrive in bursts, so one slow second is not enough.
  const std::chrono::duration<double> age = now - entry.listed_at;
  const double rate = std::max(entry.rate, static_cast<double>(entry.report.received) / age.count());
  return std::chrono::duration<double>(left / rate) >= min_time_to_replace_head * (1 + 3 * replaced_heads_);
}

void ReceiverList::assign(Place place, Place source) {
  if (std::exchange(entries_[place].source, source) == source) return;
  if (source != from_origin) ++entries_[source].readers_so_far;
  Progress& progress = progress_[place];
  progress.samples = progress.lagging = progress.starved = 0;
}

}  // namespace hansa::chain
