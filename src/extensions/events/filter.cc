#include "extensions/events/filter.h"

#include <algorithm>
#include <set>

namespace hansa::events {

bool EventFilter::selects_repository(std::string_view repository) const {
  const auto matches = [repository](const oci::Glob& pattern) { return pattern.matches(repository); };
  return repositories.empty() || std::ranges::any_of(repositories, matches);
}

bool EventFilter::selects_type(std::string_view type) const {
  return types.empty() || std::ranges::find(types, type) != types.end();
}

std::string EventFilter::text() const {
  std::set<std::string> entries;
  for (const oci::Glob& pattern : repositories) entries.insert("repository " + pattern.text());
  for (const std::string& type : types) entries.insert("type " + type);
  std::string text;
  for (const std::string& entry : entries) text.append("\n").append(entry);
  return text;
}

}  // namespace hansa::events
