#include "host/config/retention.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>

namespace hansa::config {
namespace {

void limit_entries(const Setting& list, std::size_t most) {
  if (list.size() > most) list.error(fmt::format("has {} entries; at most {}", list.size(), most));
}

template <class Pattern>
std::vector<Pattern> to_retention_patterns(const Setting& key) {
  limit_entries(key, max_patterns);
  return to_patterns<Pattern>(key);
}

std::vector<maintenance::ArtifactKind> to_artifact_kinds(const Setting& key) {
  const auto& names = maintenance::artifact_kind_names;
  limit_entries(key, names.size());
  std::vector<maintenance::ArtifactKind> kinds;
  for (const std::string& name : key.texts()) {
    if (const auto found = std::ranges::find(names, name); found != names.end()) {
      kinds.push_back(static_cast<maintenance::ArtifactKind>(found - names.begin()));
    } else {
      key.error("\"" + name + "\" is unknown; use image, chart, cache or other");
    }
  }
  return kinds;
}

void read_keep_rules(const Keys& in, maintenance::KeepRules& out) {
  constexpr IntegerRange count{0, std::numeric_limits<std::int32_t>::max(),
                               "must be a non-negative integer, not \"{value}\""};
  constexpr DurationRange age{{}, io::Duration::max(), "must be a duration like 168h, not \"{value}\""};
  in.bind(out.most_recently_pushed, "mostRecentlyPushedCount", "0", "Keep this many of the most recently pushed",
          count);
  in.bind(out.most_recently_pulled, "mostRecentlyPulledCount", "0",
          "Keep this many of the most recently pulled, and up to as many new builds", count);
  in.bind_optional(out.pushed_within, "pushedWithin", "", "Keep those pushed within this duration", age);
  in.bind_optional(out.pulled_within, "pulledWithin", "", "Keep those pulled or pushed within this duration", age);
}

void read_retention_policy(const Keys& in, maintenance::RetentionPolicy& out) {
  in.bind(out.repositories, "repositories", "", "Patterns of the repositories to which the policy applies",
          to_retention_patterns<oci::Glob>, Type::texts);
  if (out.repositories.empty()) in.warn("has no repositories, so it applies to none");
  const Setting referrers =
      in.bind(out.delete_referrers, "deleteReferrers", "false", "Remove referrers whose subject no longer exists");
  // Options::retention_of() clears this for a repository outside a namespace.
  out.referrers_follow_subject = !referrers.present();
  in.bind(out.delete_untagged, "deleteUntagged", "true", "Remove untagged manifests");
  const Keys tags = in.list("keepTags", "Rules for the tags to keep");
  limit_entries(tags, max_keep_tags);
  for (const Keys& entry : tags.entries()) {
    maintenance::KeepRules& rules = out.keep_tags.emplace_back();
    entry.bind(rules.patterns, "patterns", "", "Regular expressions of the tags to which the rule applies",
               to_retention_patterns<maintenance::TagPattern>, Type::texts);
    entry.bind(rules.kinds, "kinds", "",
               "Apply the rule to each of these separately: image, chart, cache, other (not in zot)", to_artifact_kinds,
               Type::texts);
    read_keep_rules(entry, rules);
  }
  const Keys untagged = in.feature("keepUntagged", "Rule for the untagged manifests to keep");
  read_keep_rules(untagged, out.keep_untagged.emplace());
  if (!untagged.present()) out.keep_untagged.reset();
  if (!out.delete_untagged) untagged.warn("has no effect while deleteUntagged is false");
}

}  // namespace

maintenance::Retention read_retention_rules(const Keys& in) {
  maintenance::Retention out;
  in.bind(out.dry_run, "dryRun", "false", "Only report the tags that the policies would remove");
  const Keys policies = in.list("policies", "Retention policies by repository");
  limit_entries(policies, max_policies);
  for (const Keys& entry : policies.entries()) read_retention_policy(entry, out.policies.emplace_back());
  return out;
}

}  // namespace hansa::config
