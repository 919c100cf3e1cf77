#include "extensions/search/graphql/collection.h"

#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "extensions/search/graphql/limits.h"

namespace hansa::graphql {

struct FieldCollector::Level {
  std::vector<FieldGroup> groups;
  std::map<std::string_view, std::size_t> group_of_key;
  std::set<std::string_view> expanded_fragments;
};

std::vector<FieldGroup> FieldCollector::collect(std::span<const Selection> selections) {
  Level level;
  visit(selections, level);
  return std::move(level.groups);
}

std::vector<FieldGroup> FieldCollector::collect(const FieldGroup& parents) {
  Level level;
  for (const Selection* parent : parents) visit(parent->selections, level);
  return std::move(level.groups);
}

bool FieldCollector::exhausted() const {
  return cost_ > max_cost;
}

void FieldCollector::visit(std::span<const Selection> selections, Level& level) {
  for (const Selection& selection : selections) {
    if (++cost_ > max_cost) return;
    if (!included_(selection)) continue;
    if (selection.kind == Selection::Kind::field) {
      const auto [entry, is_new] = level.group_of_key.emplace(selection.key, level.groups.size());
      if (is_new) level.groups.emplace_back();
      level.groups[entry->second].push_back(&selection);
    } else if (selection.kind == Selection::Kind::inline_fragment) {
      visit(selection.selections, level);
    } else if (level.expanded_fragments.insert(selection.name).second) {
      visit(document_.fragments.at(selection.name).selections, level);
    }
  }
}

}  // namespace hansa::graphql
