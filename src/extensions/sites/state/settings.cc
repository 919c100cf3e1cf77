#include "extensions/sites/state/settings.h"

#include <fmt/core.h>

#include "base/strings.h"
#include "extensions/sites/state/roles.h"

namespace hansa::sites {

std::vector<std::string> differing_settings(ComparedSettings own, const ComparedSettings& other) {
  for (const auto& [name, value] : other) own.try_emplace(name);
  std::vector<std::string> names;
  for (const auto& [name, value] : own) {
    if (value != (other.contains(name) ? other.at(name) : "")) names.push_back(name);
  }
  return names;
}

Result<void> check_settings(const std::vector<std::string>& differing, DifferentSettings choice) {
  if (differing.empty() || choice == DifferentSettings::allow) return {};
  return refusal(
      fmt::format("the two sites differ in {}, so they may admit different readers or remove different images; deploy "
                  "the same settings at both, or add --allow-different-settings",
                  strings::join(differing, ", ")));
}

}  // namespace hansa::sites
