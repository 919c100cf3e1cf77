// The settings of lint, quotas and repository policies, as validated values. See docs/how-to/enforce-policies.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/glob.h"
#include "base/oci/name.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::policy {

inline constexpr io::Duration max_read_back = std::chrono::minutes(10);
inline constexpr io::Duration max_scan_wait = std::chrono::minutes(5);

struct VulnerabilityLimit {
  std::string severity;              // The lowest that is refused, such as "HIGH". Empty means no limit.
  std::vector<std::string> allowed;  // Ids of vulnerabilities that do not count.
  bool only_fixable = false;
  bool allow_unscanned = false;
  bool allow_unsupported = false;  // Serve an image for which the scan has a scan::Summary::warning.
  io::Duration scan_wait{};        // How long a pull waits for a scan that has not finished.
};

// One entry of extensions.policy.rules. Every rule that matches a repository applies to it.
struct Rule {
  std::vector<oci::Glob> repositories;
  std::vector<maintenance::TagPattern> immutable_tags;
  std::vector<maintenance::TagPattern> mutable_tags;  // Exceptions to `immutable_tags`.
  bool require_signature = false;
  std::vector<std::string> trusted_keys;  // Names or ids. Empty accepts every stored key.
  VulnerabilityLimit vulnerabilities;
  // The rest concerns only pulls.
  std::vector<std::string> allowed_artifacts;  // "chart", "model", or artifact types.
  bool audit = false;                          // It only reports what it would refuse.
  io::Duration read_back{};                    // How long the credential that first pushed a manifest may read it.
  std::vector<std::string> exempt_users;
  std::vector<std::string> exempt_groups;

  bool limits_vulnerabilities() const { return !vulnerabilities.severity.empty(); }
  bool checks_pulls() const { return require_signature || limits_vulnerabilities(); }
  bool applies_to(const oci::RepositoryName& name) const;
};

struct Settings {
  std::vector<std::string> mandatory_annotations;
  std::uint64_t max_repositories = 0;                         // 0 means no limit.
  std::map<std::string, std::uint64_t> max_repository_bytes;  // For each store, by its name. 0 means no limit.
  std::uint64_t max_namespace_bytes = 0;                      // Only in the settings of a namespace. 0 means no limit.
  std::vector<Rule> rules;
  std::string canonical;  // Equal for equal settings, and empty if they restrict nothing.

  // Returns the repository's maxRepoBytes, or 0 if it has no limit.
  std::uint64_t max_bytes_of(const oci::RepositoryName& name) const;
  // `target` is the manifest of the tag. The tags of attachments, such as sha256-HEX.sig, are never immutable,
  // because each new signature or referrer moves them.
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& target) const;
};

// The settings that concern one repository. The rules of both sources apply, so a namespace cannot lift a restriction
// of the configuration file.
struct RepositorySettings {
  std::shared_ptr<const Settings> file;
  std::shared_ptr<const Settings> of_namespace = nullptr;  // Null if it has none.

  // The rules are numbered with those of the file first. They need not match the repository.
  std::size_t rule_count() const { return file->rules.size() + (of_namespace ? of_namespace->rules.size() : 0); }
  const Rule& rule(std::size_t position) const;
  bool has_immutable_tags(const oci::RepositoryName& name) const;
  bool checks_pulls(const oci::RepositoryName& name) const;
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& target) const;
  bool operator==(const RepositorySettings&) const = default;
};

}  // namespace hansa::policy
