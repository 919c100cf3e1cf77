#include "host/config/policy.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/records/object_records.h"
#include "host/config/key_values.h"
#include "host/config/section.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

constexpr std::size_t max_policy_rules = 256;

template <class Pattern>
std::vector<Pattern> read_patterns(const Section& in, std::string_view key) {
  std::vector<Pattern> patterns;
  const std::vector<std::string> texts = in.texts(key);
  if (texts.size() > max_patterns) in.error(key, "may have at most " + std::to_string(max_patterns) + " entries");
  for (const std::string& text : texts) {
    auto pattern = Pattern::compile(text);
    if (pattern) {
      patterns.push_back(*std::move(pattern));
    } else {
      in.error(key, pattern.error().message);
    }
  }
  return patterns;
}

// A pattern such as "v*" is meant as a glob, but it finds the empty string in every tag.
bool matches_all_tags_by_mistake(const maintenance::TagPattern& pattern) {
  // An anchored pattern such as "^[0-9]*$" matches the empty string too, but not this.
  constexpr std::string_view all_tag_characters = "_.-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  constexpr std::string_view deliberate[] = {".*", "^.*", ".*$", "^.*$"};
  return pattern.matches("") && pattern.matches(all_tag_characters) &&
         std::ranges::count(deliberate, std::string_view(pattern.text())) == 0;
}

std::vector<maintenance::TagPattern> read_rule_tags(const Section& in, std::string_view key) {
  auto patterns = read_patterns<maintenance::TagPattern>(in, key);
  for (const maintenance::TagPattern& pattern : patterns) {
    if (!matches_all_tags_by_mistake(pattern)) continue;
    in.error(key, "\"" + pattern.text() +
                      "\" matches every tag, because it is a regular expression; write \"^v\" for the tags that "
                      "start with v, or \".*\" for all tags");
  }
  return patterns;
}

policy::VulnerabilityLimit read_vulnerability_limit(const Section& in) {
  policy::VulnerabilityLimit out{.severity = {},
                                 .allowed = in.texts("allowedVulnerabilities"),
                                 .only_fixable = in.flag("onlyFixable").value_or(false),
                                 .allow_unscanned = in.flag("allowUnscanned").value_or(false)};
  const std::string given = in.text("denySeverity");
  for (const char* name : {"UNKNOWN", "LOW", "MEDIUM", "HIGH", "CRITICAL"}) {
    if (lower(name) == lower(given)) out.severity = name;
  }
  if (!given.empty() && out.severity.empty()) {
    in.error("denySeverity", "must be UNKNOWN, LOW, MEDIUM, HIGH or CRITICAL, not \"" + given + "\"");
  }
  return out;
}

// An operator who sets an option without its main key believes in a protection that does not exist.
void require_main_keys(const Section& in, const policy::Rule& rule) {
  const auto require = [&in](std::string_view option, bool present, const std::string& main_key) {
    if (in.find(option) != nullptr && !present) in.error(option, "needs " + main_key + " in the same rule");
  };
  require("mutableTags", !rule.immutable_tags.empty(), "immutableTags");
  require("trustedKeys", in.find("requireSignature") != nullptr, "requireSignature");
  for (const char* option : {"allowedVulnerabilities", "onlyFixable", "allowUnscanned"}) {
    require(option, in.find("denySeverity") != nullptr, "denySeverity");
  }
  for (const char* option : {"exemptUsers", "exemptGroups"}) {
    require(option, rule.checks_pulls(), "requireSignature or denySeverity");
  }
}

policy::Rule read_rule(const Section& in, const Extensions& extensions) {
  policy::Rule rule{.repositories = read_patterns<oci::Glob>(in, "repositories"),
                    .immutable_tags = read_rule_tags(in, "immutableTags"),
                    .mutable_tags = read_rule_tags(in, "mutableTags"),
                    .require_signature = in.flag("requireSignature").value_or(false),
                    .trusted_keys = in.texts("trustedKeys"),
                    .vulnerabilities = read_vulnerability_limit(in),
                    .exempt_users = in.texts("exemptUsers"),
                    .exempt_groups = in.texts("exemptGroups")};
  if (in.texts("repositories").empty()) in.error("repositories", "is missing; use [\"**\"] for all repositories");
  if (rule.require_signature && !extensions.trust.enabled()) {
    in.error("requireSignature", "needs extensions.trust with cosign or notation");
  }
  if (rule.limits_vulnerabilities() && !extensions.scan) in.error("denySeverity", "needs extensions.search.cve");
  require_main_keys(in, rule);
  return rule;
}

std::uint64_t read_quota(const Section& in, std::string_view key) {
  const std::int64_t limit = in.optional_text(key).and_then(parse_integer).value_or(0);
  if (limit < 0) in.error(key, "must not be negative; 0 means no limit");
  return static_cast<std::uint64_t>(std::max<std::int64_t>(limit, 0));
}

void read_quotas(const Reader& in, policy::Settings& out, Problems& problems) {
  const Section storage(in.find("storage"), "storage", problems);
  out.max_repositories = read_quota(storage, "maxRepos");
  out.max_repository_bytes[std::string(catalog::default_store)] = read_quota(storage, "maxRepoBytes");
  const Value* routes = storage.find("subPaths");
  if (routes == nullptr) return;
  for (const auto& [route, value] : routes->fields) {
    const Section store(&value, "storage.subPaths." + route, problems);
    out.max_repository_bytes[route] = read_quota(store, "maxRepoBytes");
    if (read_quota(store, "maxRepos") != 0) store.warn("maxRepos", "has no effect, as in zot; use storage.maxRepos");
  }
}

std::string canonical_quotas_and_lint(const policy::Settings& settings) {
  std::string text;
  if (settings.max_repositories != 0) text += "repositories " + std::to_string(settings.max_repositories) + "\n";
  for (const auto& [store, bytes] : settings.max_repository_bytes) {
    if (bytes != 0) text += "bytes " + store + " " + std::to_string(bytes) + "\n";
  }
  for (const std::string& name : settings.mandatory_annotations) text += "annotation " + name + "\n";
  return text;
}

}  // namespace

policy::Settings read_policy_settings(const Reader& in, const Extensions& extensions, Problems& problems) {
  policy::Settings out;
  read_quotas(in, out, problems);
  if (in.flag("extensions.lint.enable")) out.mandatory_annotations = in.texts("extensions.lint.mandatoryAnnotations");
  out.canonical = canonical_quotas_and_lint(out);
  if (!in.flag("extensions.policy.enable")) return out;
  const Section section(in.find("extensions.policy"), "extensions.policy", problems);
  for (const Section& rule : section.objects("rules")) out.rules.push_back(read_rule(rule, extensions));
  if (out.rules.size() > max_policy_rules) {
    section.error("rules", "may have at most " + std::to_string(max_policy_rules) + " entries");
  }
  if (!out.rules.empty())
    out.canonical += canonical_text(without_defaults(*section.find("rules"), "extensions.policy.rules"));
  return out;
}

}  // namespace hansa::config
