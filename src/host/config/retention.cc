#include "host/config/retention.h"

#include <fmt/core.h>

#include <limits>

#include "host/config/key_values.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

class RetentionReader {
 public:
  explicit RetentionReader(Problems& problems) : problems_(problems) {}

  maintenance::RetentionPolicy policy(const Value& value, const std::string& at) {
    maintenance::RetentionPolicy out;
    out.repositories = compiled<oci::Glob>(value, "repositories", at);
    if (out.repositories.empty()) problems_.warn(at, "has no repositories, so it applies to none");
    out.delete_referrers = flag(value, "deleteReferrers", false);
    // Options::retention_of() clears this for a repository outside a namespace.
    out.referrers_follow_subject = value.find("deleteReferrers") == nullptr;
    out.delete_untagged = flag(value, "deleteUntagged", true);
    if (const Value* list = value.find("keepTags")) {
      limit(list->items.size(), max_keep_tags, at + ".keepTags");
      for (std::size_t i = 0; i < list->items.size(); ++i) {
        out.keep_tags.push_back(rules(list->items[i], fmt::format("{}.keepTags[{}]", at, i)));
      }
    }
    if (const Value* untagged = value.find("keepUntagged")) {
      out.keep_untagged = rules(*untagged, at + ".keepUntagged");
      if (!out.delete_untagged) problems_.warn(at + ".keepUntagged", "has no effect while deleteUntagged is false");
    }
    return out;
  }

  void limit(std::size_t count, std::size_t most, const std::string& at) {
    if (count > most) problems_.error(at, fmt::format("has {} entries; at most {}", count, most));
  }

 private:
  maintenance::KeepRules rules(const Value& value, const std::string& at) {
    maintenance::KeepRules out;
    out.patterns = compiled<maintenance::TagPattern>(value, "patterns", at);
    out.most_recently_pushed = count(value, "mostRecentlyPushedCount", at);
    out.most_recently_pulled = count(value, "mostRecentlyPulledCount", at);
    out.pushed_within = duration(value, "pushedWithin", at);
    out.pulled_within = duration(value, "pulledWithin", at);
    return out;
  }

  template <typename Pattern>
  std::vector<Pattern> compiled(const Value& value, std::string_view key, const std::string& at) {
    std::vector<Pattern> out;
    const Value* list = value.find(key);
    if (list == nullptr) return out;
    const std::string here = at + "." + std::string(key);
    limit(list->items.size(), max_patterns, here);
    for (const Value& item : list->items) {
      auto pattern = Pattern::compile(item.text);
      if (pattern) {
        out.push_back(*std::move(pattern));
      } else {
        problems_.error(here, pattern.error().message);
      }
    }
    return out;
  }

  static bool flag(const Value& value, std::string_view key, bool fallback) {
    const Value* found = value.find(key);
    return found == nullptr ? fallback : parse_bool(found->text).value_or(fallback);
  }

  std::size_t count(const Value& value, std::string_view key, const std::string& at) {
    const Value* found = value.find(key);
    if (found == nullptr) return 0;
    const auto number = parse_integer(found->text);
    if (number && *number >= 0 && *number <= std::numeric_limits<std::int32_t>::max()) {
      return static_cast<std::size_t>(*number);
    }
    problems_.error(at + "." + std::string(key), "must be a non-negative integer, not \"" + found->text + "\"");
    return 0;
  }

  std::optional<io::Duration> duration(const Value& value, std::string_view key, const std::string& at) {
    const Value* found = value.find(key);
    if (found == nullptr) return std::nullopt;
    const auto parsed = parse_duration(found->text);
    if (parsed && *parsed >= io::Duration::zero()) return parsed;
    problems_.error(at + "." + std::string(key), "must be a duration like 168h, not \"" + found->text + "\"");
    return std::nullopt;
  }

  Problems& problems_;
};

}  // namespace

RetentionSection read_retention(const Section& in, io::Duration gc_delay) {
  RetentionSection out;
  out.delay = gc_delay;
  const Value* tree = in.find("storage.retention");
  if (tree == nullptr) return out;
  out.canonical = canonical_text(without_defaults(*tree, "storage.retention"));
  if (in.has("storage.retention.delay")) out.delay = in.duration("storage.retention.delay");
  if (out.delay < io::Duration::zero()) in.error("storage.retention.delay", "must not be negative");
  out.rules.dry_run = in.flag("storage.retention.dryRun");
  const Value* policies = in.find("storage.retention.policies");
  if (policies == nullptr) return out;
  RetentionReader reader(in.problems());
  reader.limit(policies->items.size(), max_policies, "storage.retention.policies");
  for (std::size_t i = 0; i < policies->items.size(); ++i) {
    out.rules.policies.push_back(reader.policy(policies->items[i], fmt::format("storage.retention.policies[{}]", i)));
  }
  return out;
}

}  // namespace hansa::config
