#include "extensions/cache/node/departed_nodes.h"

#include <algorithm>
#include <iterator>

#include "extensions/cache/protocol.h"

namespace hansa::cache {

void DepartedNodes::update(std::set<std::string> listed, const std::vector<std::string>& reported) {
  listed.insert(self_);
  for (const std::string& url : listed_) departed_.try_emplace(url, Entry{.turn = ++turns_});
  for (const std::string& url : reported) departed_.try_emplace(url, Entry{.turn = ++turns_});
  std::erase_if(departed_, [&](const auto& one) { return listed.contains(one.first); });
  while (departed_.size() > max_site_nodes) {
    departed_.erase(std::ranges::min_element(departed_, {}, [](const auto& one) { return one.second.turn; }));
  }
  listed_ = std::move(listed);
}

bool DepartedNodes::is_own(const std::string& url) const {
  const auto next = listed_.upper_bound(url);
  return *std::prev(next == listed_.begin() ? listed_.end() : next) == self_;
}

std::vector<std::string> DepartedNodes::next_to_probe() const {
  std::vector<std::string> urls;
  for (const auto& [url, entry] : departed_) {
    if (is_own(url)) urls.push_back(url);
  }
  std::ranges::sort(urls, {}, [this](const std::string& url) { return departed_.at(url).turn; });
  urls.resize(std::min(urls.size(), max_probes_per_round));
  return urls;
}

void DepartedNodes::note_probe(const std::string& url, bool is_disconnected) {
  const auto found = departed_.find(url);
  if (found == departed_.end()) return;
  Entry& entry = found->second;
  entry = {.turn = ++turns_,
           .missed_probes = is_disconnected ? 0 : entry.missed_probes + 1,
           .is_disconnected = is_disconnected};
  if (entry.missed_probes == max_missed_probes) departed_.erase(found);
}

std::vector<std::string> DepartedNodes::disconnected() const {
  std::vector<std::string> urls;
  for (const auto& [url, entry] : departed_) {
    if (entry.is_disconnected && is_own(url)) urls.push_back(url);
  }
  return urls;
}

}  // namespace hansa::cache
