// Finds retention rules that earlier ones hide. A namespace refuses them, so a finding must be certain.
// Also finds policies that remove kinds of artifact without naming them.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strings.h"
#include "host/config/retention.h"

namespace hansa::config {
namespace {

// Returns true if `wide` certainly matches all repositories that `narrow` matches.
bool covers_pattern(const oci::Glob& wide, const oci::Glob& narrow) {
  const std::string& text = wide.text();
  if (text == "**" || text == narrow.text()) return true;
  if (narrow.text().find_first_of("*?[{\\") == std::string::npos) return wide.matches(narrow.text());
  return text.ends_with("/**") && narrow.text().starts_with(text.substr(0, text.size() - 2));
}

bool matches_every_tag(const maintenance::TagPattern& pattern) {
  constexpr std::string_view known[] = {".", "^.", ".+", "^.+", ".+$", "^.+$", ".*$", "^.*$"};
  const std::string_view text = pattern.text();
  // Without an assertion about what follows, a pattern such as "v*" finds the empty string at the start of every tag.
  const bool looks_ahead = text.contains('$') || text.contains("\\z") || text.contains("\\B");
  return std::ranges::count(known, text) > 0 || (!looks_ahead && pattern.matches(""));
}

// Returns true if `wide` certainly matches all tags that `narrow` matches, as "^v" does for "^v1" but not for "^v?1".
bool covers_pattern(const maintenance::TagPattern& wide, const maintenance::TagPattern& narrow) {
  std::string_view start = wide.text();
  std::string_view text = narrow.text();
  if (start == text) return true;
  if (start.ends_with(".*")) start.remove_suffix(2);
  if (text.starts_with('^') && !start.starts_with('^')) text.remove_prefix(1);
  if (start.find_first_of("\\{") != std::string_view::npos || text.contains('|') || !text.starts_with(start))
    return false;
  return text.substr(start.size()).find_first_of("*?{") != 0;
}

bool covers_kinds(const maintenance::KeepRules& wide, const maintenance::KeepRules& narrow) {
  using enum maintenance::ArtifactKind;
  return std::ranges::all_of(std::array{image, chart, cache, other},
                             [&](auto kind) { return wide.takes(kind) || !narrow.takes(kind); });
}

bool covers_kinds(const maintenance::RetentionPolicy&, const maintenance::RetentionPolicy&) {
  return true;
}

// Warns about the patterns of entries[index] that a pattern of an earlier entry covers.
template <class Entry, class Pattern>
void warn_about_hidden_patterns(const std::vector<Entry>& entries, std::size_t index,
                                std::vector<Pattern> Entry::* patterns, const std::string& path, std::string_view key,
                                std::string_view noun, Problems& problems) {
  for (const Pattern& pattern : entries[index].*patterns) {
    const auto covers = [&pattern](const Pattern& wide) { return covers_pattern(wide, pattern); };
    const auto hides = [&](const Entry& one) {
      return covers_kinds(one, entries[index]) && std::ranges::any_of(one.*patterns, covers);
    };
    std::size_t first = 0;
    while (first < index && !hides(entries[first])) ++first;
    if (first == index) continue;
    problems.warn(fmt::format("{}[{}].{}", path, index, key),
                  fmt::format("\"{}\" has no effect, because {}[{}] matches first; put the more specific {} before it",
                              pattern.text(), path, first, noun));
  }
}

bool takes_all_tags(const maintenance::KeepRules& rules) {
  return rules.patterns.empty() || std::ranges::any_of(rules.patterns, matches_every_tag);
}

// Returns the kinds that no entry names, if the entries name others and remove tags of these for matching no pattern.
std::vector<std::string> silently_removed_kinds(const std::vector<maintenance::KeepRules>& entries) {
  std::vector<std::string> unnamed(maintenance::artifact_kind_names.begin(), maintenance::artifact_kind_names.end());
  bool removes = false;
  for (const maintenance::KeepRules& entry : entries) {
    if (entry.kinds.empty() && takes_all_tags(entry)) return {};
    removes = removes || entry.kinds.empty();
    for (const auto kind : entry.kinds) std::erase(unnamed, maintenance::artifact_kind_names[std::to_underlying(kind)]);
  }
  if (!removes || unnamed.size() == maintenance::artifact_kind_names.size()) return {};
  return unnamed;
}

void warn_about_hidden_tag_rules(const std::vector<maintenance::KeepRules>& entries, const std::string& path,
                                 Problems& problems) {
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const auto hides = [&](const auto& one) { return covers_kinds(one, entries[i]) && takes_all_tags(one); };
    const auto first = static_cast<std::size_t>(std::ranges::find_if(entries, hides) - entries.begin());
    if (i <= first) {
      warn_about_hidden_patterns(entries, i, &maintenance::KeepRules::patterns, path, "patterns", "entry", problems);
      continue;
    }
    problems.warn(fmt::format("{}[{}]", path, i),
                  fmt::format("has no effect, because keepTags[{}] matches every tag and only the first match applies; "
                              "reorder or merge them",
                              first));
  }
}

}  // namespace

void warn_about_hidden_rules(const maintenance::Retention& retention, const std::string& path, Problems& problems) {
  for (std::size_t i = 0; i < retention.policies.size(); ++i) {
    warn_about_hidden_tag_rules(retention.policies[i].keep_tags, fmt::format("{}[{}].keepTags", path, i), problems);
    warn_about_hidden_patterns(retention.policies, i, &maintenance::RetentionPolicy::repositories, path, "repositories",
                               "policy", problems);
  }
}

void warn_about_unnamed_kinds(const maintenance::Retention& retention, const std::string& path, Problems& problems) {
  for (std::size_t i = 0; i < retention.policies.size(); ++i) {
    const auto kinds = silently_removed_kinds(retention.policies[i].keep_tags);
    if (kinds.empty()) continue;
    problems.warn(fmt::format("{}[{}].keepTags", path, i),
                  fmt::format("removes every tag of the kinds [{0}] that matches no pattern, because an entry without "
                              "kinds applies to all kinds; to keep those tags, add the entry {{kinds: [{0}]}}",
                              strings::join(kinds, ", ")));
  }
}

}  // namespace hansa::config
