#include "extensions/cache/gateway/roster.h"

#include <algorithm>

namespace hansa::cache {

// Runs at most once a second, so that a heartbeat does not cost a pass over all nodes.
void Roster::expire(io::MonotonicTime now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + std::chrono::seconds(1);
  for (auto& [name, site] : sites_) {
    count_ -= std::erase_if(site.nodes, [now](const auto& node) { return now - node.second.seen >= report_lifetime; });
  }
  std::erase_if(sites_, [now](const auto& site) { return site.second.nodes.empty() && now >= site.second.kept_until; });
}

void Roster::note_disconnected(Site& site, const Report& report, io::MonotonicTime now) {
  std::erase_if(site.disconnected, [now](const auto& node) { return now - node.second >= disconnected_node_lifetime; });
  if (!report.leaving) site.disconnected.erase(report.url);
  for (const std::string& url : report.disconnected) {
    if (!site.nodes.contains(url)) site.disconnected[url] = now;
  }
  while (site.disconnected.size() > max_named_disconnected) {
    site.disconnected.erase(
        std::ranges::min_element(site.disconnected, {}, [](const auto& node) { return node.second; }));
  }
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
  note_disconnected(site, report, now);
  const auto still_runs = [now](const auto& node) { return now - node.second < report_lifetime; };
  site.is_stopping = report.leaving && std::ranges::none_of(site.disconnected, still_runs);
  site.kept_until = now + (site.is_stopping ? stopped_site_lifetime : report_lifetime);
  count_ -= site.nodes.erase(report.url);
  if (!report.leaving && site.nodes.size() < max_site_nodes && count_ < max_cache_nodes) {
    site.nodes.emplace(report.url, Entry{.report = report, .seen = now});
    ++count_;
  }
  SiteView view{
      .site = report.site, .nodes = {}, .complete = now - site.since >= roster_settle_time, .url_taken = url_taken};
  for (const auto& [url, entry] : site.nodes) view.nodes.push_back(url);
  for (const auto& [url, seen] : site.disconnected) view.disconnected.push_back(url);
  return view;
}

std::vector<Report> Roster::list(io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  expire(now);
  std::vector<Report> reports;
  for (const auto& [name, site] : sites_) {
    for (const auto& [url, entry] : site.nodes) reports.push_back(entry.report);
  }
  return reports;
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
