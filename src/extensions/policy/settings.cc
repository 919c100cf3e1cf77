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

bool Settings::is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& target) const {
  const auto matches = [&tag](const maintenance::TagPattern& pattern) { return pattern.matches(tag.text()); };
  const auto protects = [&](const Rule& rule) {
    return rule.applies_to(name) && std::ranges::any_of(rule.immutable_tags, matches) &&
           std::ranges::none_of(rule.mutable_tags, matches);
  };
  return std::ranges::any_of(rules, protects) && !oci::subject_of(tag.text(), target);
}

const Rule& RepositorySettings::rule(std::size_t position) const {
  return position < file->rules.size() ? file->rules[position] : of_namespace->rules[position - file->rules.size()];
}

bool RepositorySettings::has_immutable_tags(const oci::RepositoryName& name) const {
  for (std::size_t i = 0; i < rule_count(); ++i) {
    if (!rule(i).immutable_tags.empty() && rule(i).applies_to(name)) return true;
  }
  return false;
}

bool RepositorySettings::checks_pulls(const oci::RepositoryName& name) const {
  for (std::size_t i = 0; i < rule_count(); ++i) {
    if (rule(i).checks_pulls() && rule(i).applies_to(name)) return true;
  }
  return false;
}

bool RepositorySettings::is_immutable(const oci::RepositoryName& name, const oci::Tag& tag,
                                      const oci::Digest& target) const {
  return file->is_immutable(name, tag, target) || (of_namespace && of_namespace->is_immutable(name, tag, target));
}

}  // namespace hansa::policy
