// The settings of lint, quotas and repository policies, as validated values. See docs/how-to/enforce-policies.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/oci/glob.h"
#include "base/oci/name.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::policy {

struct VulnerabilityLimit {
  std::string severity;              // The lowest that is refused, such as "HIGH". Empty means no limit.
  std::vector<std::string> allowed;  // Ids of vulnerabilities that do not count.
  bool only_fixable = false;
  bool allow_unscanned = false;
};

// One entry of extensions.policy.rules. Every rule that matches a repository applies to it.
struct Rule {
  std::vector<oci::Glob> repositories;
  std::vector<maintenance::TagPattern> immutable_tags;
  std::vector<maintenance::TagPattern> mutable_tags;  // Exceptions to `immutable_tags`.
  bool require_signature = false;
  std::vector<std::string> trusted_keys;  // Names or ids. Empty accepts every stored key.
  VulnerabilityLimit vulnerabilities;
  std::vector<std::string> exempt_users;  // These two concern only pulls.
  std::vector<std::string> exempt_groups;

  bool limits_vulnerabilities() const { return !vulnerabilities.severity.empty(); }
  bool checks_pulls() const { return require_signature || limits_vulnerabilities(); }
  bool applies_to(const oci::RepositoryName& name) const;
};

struct Settings {
  std::vector<std::string> mandatory_annotations;
  std::uint64_t max_repositories = 0;                         // 0 means no limit.
  std::map<std::string, std::uint64_t> max_repository_bytes;  // For each store, by its name. 0 means no limit.
  std::vector<Rule> rules;
  std::string canonical;  // Equal for equal settings, and empty if they restrict nothing.

  std::uint64_t max_bytes_of(const oci::RepositoryName& name) const;
  // Tags such as sha256-HEX.sig are never immutable, because each new signature or referrer moves them.
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag) const;
};

}  // namespace hansa::policy
