#include "extensions/policy/setup/config.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/records/object_records.h"
#include "extensions/scan/setup/config.h"
#include "extensions/trust/setup/config.h"
#include "host/config/key_values.h"
#include "host/config/retention.h"
#include "host/config/section.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key policy_keys[] = {
    {"storage.maxRepos", integer, reloaded, "0",
     "Maximum number of repositories with pushed manifests; 0 means no limit"},
    {"storage.maxRepoBytes", integer, reloaded, "0",
     "Maximum bytes of the tagged images of one repository; 0 means no limit"},
    {"extensions.lint", object, reloaded, "", "Require annotations on pushed images"},
    {"extensions.lint.enable", boolean, built, "true", "Refuse images that lack the annotations"},
    {"extensions.lint.mandatoryAnnotations", texts, built, "",
     "Names that each image must have as annotations or as labels"},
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
    {"extensions.policy.rules.allowUnsupported", boolean, built, "false",
     "Allow pulls of images whose system trivy does not support, or that is past its end of life"},
    {"extensions.policy.rules.scanWait", duration, built, "20s", "How long a pull waits for the scan of a new image"},
    {"extensions.policy.rules.allowedArtifacts", texts, built, "",
     "Artifacts that need no scan, and no signature as attachments: chart, model, or artifact types"},
    {"extensions.policy.rules.readBack", duration, built, "10m",
     "How long the credential that first pushed a manifest may read it; 0s turns that off"},
    {"extensions.policy.rules.audit", boolean, built, "false", "Only log and count what the rule would refuse"},
    {"extensions.policy.rules.exemptUsers", texts, built, "", "Users whose pulls the rule does not refuse"},
    {"extensions.policy.rules.exemptGroups", texts, built, "", "Groups whose pulls the rule does not refuse"},
};
// clang-format on
}  // namespace rows

namespace {

constexpr std::size_t max_policy_rules = 256;

template <class Pattern>
std::vector<Pattern> read_patterns(const Section& in, std::string_view key) {
  std::vector<Pattern> patterns;
  const std::vector<std::string> texts = in.texts(key);
  if (texts.size() > max_patterns) in.error(key, fmt::format("may have at most {} entries", max_patterns));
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

io::Duration read_bounded(const Section& in, std::string_view key, io::Duration most) {
  const io::Duration value = in.interval(key);
  if (value > most) in.error(key, "must be at most " + format_duration(most));
  return value;
}

policy::VulnerabilityLimit read_vulnerability_limit(const Section& in) {
  policy::VulnerabilityLimit out{.severity = {},
                                 .allowed = in.texts("allowedVulnerabilities"),
                                 .only_fixable = in.flag("onlyFixable"),
                                 .allow_unscanned = in.flag("allowUnscanned"),
                                 .allow_unsupported = in.flag("allowUnsupported"),
                                 .scan_wait = read_bounded(in, "scanWait", policy::max_scan_wait)};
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
  for (const char* option :
       {"allowedVulnerabilities", "onlyFixable", "allowUnscanned", "allowUnsupported", "scanWait"}) {
    require(option, in.find("denySeverity") != nullptr, "denySeverity");
  }
  for (const char* option : {"exemptUsers", "exemptGroups", "allowedArtifacts", "readBack", "audit"}) {
    require(option, rule.checks_pulls(), "requireSignature or denySeverity");
  }
}

std::uint64_t read_quota(const Section& in, std::string_view key) {
  const std::int64_t limit = in.integer(key);
  if (limit < 0) in.error(key, "must not be negative; 0 means no limit");
  return static_cast<std::uint64_t>(std::max<std::int64_t>(limit, 0));
}

void read_quotas(const Section& in, policy::Settings& out) {
  const Section storage = in.object("storage");
  out.max_repositories = read_quota(storage, "maxRepos");
  out.max_repository_bytes[std::string(catalog::default_store)] = read_quota(storage, "maxRepoBytes");
  const Value* routes = storage.find("subPaths");
  if (routes == nullptr) return;
  for (const auto& [route, value] : routes->fields) {
    const Section store = storage.object("subPaths").entry(route);
    out.max_repository_bytes[route] = read_quota(store, "maxRepoBytes");
    if (read_quota(store, "maxRepos") != 0) store.warn("maxRepos", "has no effect, as in zot; use storage.maxRepos");
  }
}

std::string canonical_quotas_and_lint(const policy::Settings& settings) {
  std::string text;
  if (settings.max_repositories != 0) text += fmt::format("repositories {}\n", settings.max_repositories);
  for (const auto& [store, bytes] : settings.max_repository_bytes) {
    if (bytes != 0) text += fmt::format("bytes {} {}\n", store, bytes);
  }
  for (const std::string& name : settings.mandatory_annotations) text += "annotation " + name + "\n";
  return text;
}

policy::Settings read_policy_settings(const Section& in, const Config& config) {
  policy::Settings out;
  read_quotas(in, out);
  if (in.flag("extensions.lint.enable")) out.mandatory_annotations = in.texts("extensions.lint.mandatoryAnnotations");
  out.canonical = canonical_quotas_and_lint(out);
  if (!in.flag("extensions.policy.enable")) return out;
  const Section section = in.object("extensions.policy");
  for (const Section& rule : section.objects("rules"))
    out.rules.push_back(read_policy_rule(rule, policy_evidence_of(config)));
  if (out.rules.size() > max_policy_rules) {
    section.error("rules", fmt::format("may have at most {} entries", max_policy_rules));
  }
  if (!out.rules.empty())
    out.canonical += canonical_text(without_defaults(*section.find("rules"), "extensions.policy.rules"));
  return out;
}

void read_policy_feature(const Section& file, Config& out) {
  policy::Settings settings = read_policy_settings(file, out);
  for (const policy::Rule& rule : settings.rules) {
    for (const std::string& group : rule.exempt_groups) out.named_groups.insert(lower(group));
  }
  out.extensions.set(std::move(settings));
}

void check_policy_feature(const ValidFile& file) {
  const Section extensions = file.given.object("extensions");
  const policy::Settings& settings = file.config.extensions.get<policy::Settings>();
  if (file.in.has("extensions.lint") && file.in.flag("extensions.lint.enable") &&
      settings.mandatory_annotations.empty()) {
    extensions.warn("lint", "has no effect without extensions.lint.mandatoryAnnotations; list them, or remove it");
  }
  if (!file.in.flag("extensions.policy.enable")) return;
  if (file.in.has("extensions.policy") && settings.rules.empty()) {
    extensions.warn("policy", "has no effect without extensions.policy.rules; add a rule, or remove it");
  }
  for (const Section& rule : extensions.object("policy").objects("rules")) {
    warn_about_idle_rule(rule);
    if (!file.config.http.has_login()) {
      rule.warn_unused({"exemptUsers", "exemptGroups"}, "without a way to log in; configure one in http.auth");
    }
  }
}

}  // namespace

PolicyEvidence policy_evidence_of(const Config& config) {
  return {.signatures = config.extensions.get<trust::Settings>().enabled(),
          .scans = config.extensions.get<Scans>().has_value()};
}

policy::Rule read_policy_rule(const Section& in, PolicyEvidence evidence) {
  policy::Rule rule{.repositories = read_patterns<oci::Glob>(in, "repositories"),
                    .immutable_tags = read_rule_tags(in, "immutableTags"),
                    .mutable_tags = read_rule_tags(in, "mutableTags"),
                    .require_signature = in.flag("requireSignature"),
                    .trusted_keys = in.texts("trustedKeys"),
                    .vulnerabilities = read_vulnerability_limit(in),
                    .allowed_artifacts = in.texts("allowedArtifacts"),
                    .audit = in.flag("audit"),
                    .read_back = read_bounded(in, "readBack", policy::max_read_back),
                    .exempt_users = in.texts("exemptUsers"),
                    .exempt_groups = in.texts("exemptGroups")};
  if (in.texts("repositories").empty()) in.error("repositories", "is missing; use [\"**\"] for all repositories");
  if (rule.require_signature && !evidence.signatures) {
    in.error("requireSignature", "needs extensions.trust with cosign or notation");
  }
  if (rule.limits_vulnerabilities() && !evidence.scans) in.error("denySeverity", "needs extensions.search.cve");
  if (rule.audit && !rule.immutable_tags.empty())
    in.error("audit", "concerns only pulls; give immutableTags a rule of its own");
  for (const std::string& kind : rule.allowed_artifacts) {
    if (kind == "chart" || kind == "model" || kind.contains('/')) continue;
    in.error("allowedArtifacts",
             "must list chart, model, or artifact types such as application/vnd.example, not \"" + kind + "\"");
  }
  require_main_keys(in, rule);
  return rule;
}

void warn_about_idle_rule(const Section& rule) {
  if (rule.flag("requireSignature")) return;
  if (rule.texts("immutableTags").empty() && rule.text("denySeverity").empty()) {
    rule.problems().warn(rule.path(), "has no effect without immutableTags, requireSignature or denySeverity; add one");
  }
  if (rule.texts("trustedKeys").empty()) return;
  rule.warn_unused({"trustedKeys"}, "while requireSignature is false; set that to true, or remove this");
}

constinit const Feature policy_feature{rows::policy_keys, read_policy_feature, check_policy_feature};

}  // namespace hansa::config
