#include "extensions/cache/node/departed_nodes.h"

#include <algorithm>
#include <iterator>

#include "extensions/cache/protocol.h"

namespace hansa::cache {

void DepartedNodes::update(std::set<std::string> listed) {
  listed.insert(self_);
  for (const std::string& url : listed_) departed_.try_emplace(url, Entry{.order = ++departures_});
  std::erase_if(departed_, [&](const auto& one) { return listed.contains(one.first); });
  while (departed_.size() > max_site_nodes) {
    departed_.erase(std::ranges::min_element(departed_, {}, [](const auto& one) { return one.second.order; }));
  }
  listed_ = std::move(listed);
}

bool DepartedNodes::is_own(const std::string& url) const {
  const auto next = listed_.upper_bound(url);
  return *std::prev(next == listed_.begin() ? listed_.end() : next) == self_;
}

std::optional<std::string> DepartedNodes::next_to_probe() const {
  std::optional<std::string> best;
  unsigned fewest = max_missed_probes;
  for (const auto& [url, entry] : departed_) {
    if (entry.missed_probes >= fewest || !is_own(url)) continue;
    best = url;
    fewest = entry.missed_probes;
  }
  return best;
}

void DepartedNodes::note_probe(const std::string& url, bool is_disconnected) {
  const auto found = departed_.find(url);
  if (found == departed_.end()) return;
  found->second.missed_probes = is_disconnected ? 0 : found->second.missed_probes + 1;
  if (found->second.missed_probes == max_missed_probes) departed_.erase(found);
}

}  // namespace hansa::cache
