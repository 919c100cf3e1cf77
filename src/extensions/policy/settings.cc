#include "extensions/policy/settings.h"

#include <algorithm>

#include "base/oci/attachment.h"
#include "catalog/records/route.h"

namespace hansa::policy {

bool Rule::applies_to(const oci::RepositoryName& name) const {
  return std::ranges::any_of(repositories, [&name](const oci::Glob& glob) { return glob.matches(name.text()); });
}

std::uint64_t Settings::max_bytes_of(const oci::RepositoryName& name) const {
  const auto found = max_repository_bytes.find(catalog::store_of(name, max_repository_bytes));
  return found == max_repository_bytes.end() ? 0 : found->second;
}

bool Settings::is_immutable(const oci::RepositoryName& name, const oci::Tag& tag) const {
  const auto matches = [&tag](const maintenance::TagPattern& pattern) { return pattern.matches(tag.text()); };
  const auto protects = [&](const Rule& rule) {
    return rule.applies_to(name) && std::ranges::any_of(rule.immutable_tags, matches) &&
           std::ranges::none_of(rule.mutable_tags, matches);
  };
  return std::ranges::any_of(rules, protects) && !oci::subject_in_tag(tag.text());
}

}  // namespace hansa::policy
