#include "extensions/cache/gateway/roster.h"

#include <algorithm>

namespace hansa::cache {

// Runs at most once a second, so that a heartbeat does not cost a pass over all nodes.
void Roster::expire(io::MonotonicTime now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + std::chrono::seconds(1);
  for (auto& [name, site] : sites_) {
    const auto has_expired = [now](const auto& node) { return now - node.second.seen >= report_lifetime; };
    for (const auto& node : site.nodes) {
      if (has_expired(node)) missing_[{name, node.first}] = node.second.seen;
    }
    count_ -= std::erase_if(site.nodes, has_expired);
  }
  std::erase_if(missing_, [now](const auto& node) { return now - node.second >= missing_node_lifetime; });
  while (missing_.size() > max_missing_nodes) {
    missing_.erase(std::ranges::min_element(missing_, {}, [](const auto& node) { return node.second; }));
  }
  std::erase_if(sites_, [now](const auto& site) { return site.second.nodes.empty() && now >= site.second.kept_until; });
}

SiteView Roster::record(const Report& report, io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  expire(now);
  Site& site = sites_.try_emplace(report.site, Site{.since = now}).first->second;
  // After a pause, another member has received the reports in between.
  const auto is_recent = [now](const auto& node) { return now - node.second.seen <= roster_settle_time; };
  if (std::ranges::none_of(site.nodes, is_recent)) site.since = now;
  const auto previous = site.nodes.find(report.url);
  const bool url_taken = previous != site.nodes.end() && previous->second.report.process_id != report.process_id;
  missing_.erase({report.site, report.url});
  site.is_stopping = report.leaving;
  site.kept_until = now + (site.is_stopping ? stopped_site_lifetime : report_lifetime);
  count_ -= site.nodes.erase(report.url);
  if (!report.leaving && site.nodes.size() < max_site_nodes && count_ < max_cache_nodes) {
    site.nodes.emplace(report.url, Entry{.report = report, .seen = now});
    ++count_;
  }
  SiteView view{
      .site = report.site, .nodes = {}, .complete = now - site.since >= roster_settle_time, .url_taken = url_taken};
  for (const auto& [url, entry] : site.nodes) view.nodes.push_back(url);
  return view;
}

std::vector<Report> Roster::list(io::MonotonicTime now, bool with_missing) {
  const MutexLock guard(mutex_);
  expire(now);
  std::vector<Report> reports;
  for (const auto& [name, site] : sites_) {
    for (const auto& [url, entry] : site.nodes) reports.push_back(entry.report);
  }
  if (!with_missing) return reports;
  for (const auto& [key, seen] : missing_) {
    const auto seconds = static_cast<std::uint64_t>((now - seen) / std::chrono::seconds(1));
    reports.push_back({.url = key.second, .version = {}, .site = key.first, .silent_seconds = seconds});
  }
  return reports;
}

void Roster::forget_missing(io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  expire(now);
  missing_.clear();
}

SiteStates Roster::site_states(io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  expire(now);
  SiteStates states;
  for (const auto& [name, site] : sites_) {
    states.emplace(name, site.nodes.empty() && site.is_stopping ? SiteState::stopped : SiteState::reporting);
  }
  return states;
}

}  // namespace hansa::cache
