#include "host/config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 14> policy_rows =
  {{
    {"extensions.policy", object, reloaded, "", "Immutable tags and conditions for pulls, by repository"},
    {"extensions.policy.enable", boolean, built, "true", "Apply the rules"},
    {"extensions.policy.rules", objects, built, "", "Rules; each one that matches a repository applies to it"},
    {"extensions.policy.rules.repositories", texts, built, "",
     "Patterns of the repositories to which the rule applies"},
    {"extensions.policy.rules.immutableTags", texts, built, "",
     "Regular expressions of the tags that cannot be moved or deleted"},
    {"extensions.policy.rules.mutableTags", texts, built, "", "Regular expressions of exceptions to immutableTags"},
    {"extensions.policy.rules.requireSignature", boolean, built, "false",
     "Refuse pulls of manifests without a trusted signature"},
    {"extensions.policy.rules.trustedKeys", texts, built, "",
     "Names or ids of the keys and certificates that count; default: all that are stored"},
    {"extensions.policy.rules.denySeverity", text, built, "",
     "Refuse pulls of images with a vulnerability of this severity or above: UNKNOWN, LOW, MEDIUM, HIGH or CRITICAL"},
    {"extensions.policy.rules.allowedVulnerabilities", texts, built, "", "Ids of vulnerabilities that do not count"},
    {"extensions.policy.rules.onlyFixable", boolean, built, "false", "Count only vulnerabilities that have a fix"},
    {"extensions.policy.rules.allowUnscanned", boolean, built, "false", "Allow pulls of images without a scan result"},
    {"extensions.policy.rules.exemptUsers", texts, built, "", "Users whose pulls the rule does not refuse"},
    {"extensions.policy.rules.exemptGroups", texts, built, "", "Groups whose pulls the rule does not refuse"},
}};
// clang-format on

}  // namespace hansa::config::rows
