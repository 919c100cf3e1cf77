// The answers of the operations on repository kinds. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "catalog/records/kind_record.h"

namespace hansa::mirror::kinds {

inline std::string kind_text(std::optional<catalog::RepositoryKind> kind) {
  return std::string(kind ? name_of(*kind) : "free");
}

}  // namespace hansa::mirror::kinds

namespace hansa::answers {

inline constexpr FieldRules repository_kind_rules{.choices = "hosted cache free"};

struct RuleVerdict {
  std::uint64_t index = 0;
  std::string upstream;
  std::string remote;
  bool on_pull = false;
  bool polled = false;
  std::string reason;
};
void for_fields(Is<RuleVerdict> auto& rule, auto field) {
  field("index", rule.index, {"In extensions.sync.registries."});
  field("upstream", rule.upstream);
  field.sparse("remoteName", rule.remote, {"The name at the upstream. Present if the rule matches."});
  field("onPull", rule.on_pull);
  field("polled", rule.polled);
  field("reason", rule.reason);
}

struct KindExplanation {
  std::string name;
  std::string kind;
  bool stored = false;
  std::string cache_of;
  std::string reason;
  std::vector<RuleVerdict> rules;
};
void for_fields(Is<KindExplanation> auto& explanation, auto field) {
  field("name", explanation.name);
  field("kind", explanation.kind, repository_kind_rules);
  field("stored", explanation.stored, {"Otherwise the kind follows from the configuration."});
  field.sparse("cacheOf", explanation.cache_of, {"Present for a cache."});
  field("reason", explanation.reason);
  field("rules", explanation.rules, {"All configured ones, in order."});
}

struct CacheSummary {
  std::string name;
  std::string cache_of;
  std::uint64_t tags = 0;
  std::uint64_t bytes = 0;
  std::string problem;
};
void for_fields(Is<CacheSummary> auto& cache, auto field) {
  field("name", cache.name);
  field("cacheOf", cache.cache_of);
  field("tags", cache.tags);
  field("bytes", cache.bytes);
  field.sparse("problem", cache.problem, {"Why some of its content is no longer updated."});
}

struct CachePage {
  static constexpr const char* about = "One page, which may be empty although `next` is set.";
  std::vector<CacheSummary> caches;
  std::string next;
};
void for_fields(Is<CachePage> auto& page, auto field) {
  field("caches", page.caches);
  field.sparse("next", page.next);
}

struct KindChange {
  static constexpr const char* about = "What setRepositoryKinds did, or would do, to one repository.";
  std::string name;
  std::string from;
  std::string to;
  std::vector<std::string> losses;
  std::string refusal;
};
void for_fields(Is<KindChange> auto& change, auto field) {
  field("name", change.name);
  field("from", change.from);
  field("to", change.to);
  field("losses", change.losses, {"One sentence for each thing that may be lost."});
  field.sparse("refusal", change.refusal, {"Present if the repository cannot change."});
}

struct KindChangeTotals {
  static constexpr const char* about = "The result of setRepositoryKinds and of resolveStaleTags.";
  bool dry_run = false;
  std::uint64_t changed = 0;
  std::uint64_t unchanged = 0;
  std::uint64_t refused = 0;
};
void for_fields(Is<KindChangeTotals> auto& totals, auto field) {
  field("dryRun", totals.dry_run);
  field("changed", totals.changed);
  field("unchanged", totals.unchanged);
  field("refused", totals.refused);
}

}  // namespace hansa::answers
