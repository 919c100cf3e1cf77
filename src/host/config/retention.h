// The "storage.retention" section of the configuration.
#pragma once

#include <string>

#include "base/io/clock.h"
#include "host/config/keys.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::config {

inline constexpr std::size_t max_policies = 1000;
inline constexpr std::size_t max_keep_tags = 100;  // Per policy.
inline constexpr std::size_t max_patterns = 100;   // Per list of repository or tag patterns.

struct RetentionSection {
  io::Duration delay{};  // Grace period of untagged manifests.
  maintenance::Retention rules;
  std::string canonical;  // The section as text, for comparison across reloads and between members.
  bool operator==(const RetentionSection& other) const { return delay == other.delay && canonical == other.canonical; }
};

// Reads dryRun and the policies of a retention section. The result is incomplete if an error was reported.
maintenance::Retention read_retention_rules(const Keys& in);

// Warns about each policy, entry of keepTags and pattern that certainly has no effect, because an earlier one matches
// first. `path` names the list of policies. The rules of the file and of namespaces are both checked with this.
void warn_about_hidden_rules(const maintenance::Retention& retention, const std::string& path, Problems& problems);

// Warns about each policy that names some kinds of artifact and removes tags of the others, because an entry without
// `kinds` applies to those too. That may be intended, so a namespace accepts such a policy.
void warn_about_unnamed_kinds(const maintenance::Retention& retention, const std::string& path, Problems& problems);

}  // namespace hansa::config
