// The answers of `hansa push-mirrors`. See base/answer.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/oci/digest.h"

namespace hansa::push_mirror {
inline constexpr std::size_t max_reported_problems = 100;  // For each rule.
}  // namespace hansa::push_mirror

namespace hansa::answers {

struct PushMirrorItem {
  std::string image = {};
  std::optional<oci::Digest> source = {};
  std::optional<oci::Digest> target = {};
  std::string state = {};
  std::optional<std::string> error = {};
};
void for_fields(Is<PushMirrorItem> auto& self, auto field) {
  field("image", self.image, {.about = "REPOSITORY:TAG, or REPOSITORY@DIGEST for a referrer."});
  field("source", self.source, {.about = "The digest here."});
  field("target", self.target, {.about = "The digest that was last seen at the target."});
  field.sparse("state", self.state, {.choices = "conflict failed held skipped"});
  field.sparse("error", self.error);
}

struct PushMirrorOmitted {
  static constexpr const char* about = "The tags of images in selected repositories that the rule does not send.";
  std::uint64_t cached = 0;
  std::uint64_t filtered = 0;
};
void for_fields(Is<PushMirrorOmitted> auto& self, auto field) {
  field("cached", self.cached, {.about = "They are only cached on demand, or were copied from the target."});
  field("filtered", self.filtered, {.about = "The tag filter excludes them."});
}

struct PushMirror {
  std::string name = {};
  std::string url = {};
  std::string node = {};
  std::string paused = {};
  std::string error = {};
  std::uint64_t replicated = 0;
  std::uint64_t pending = 0;
  std::uint64_t failed = 0;
  std::uint64_t conflicts = 0;
  std::uint64_t held_deletes = 0;
  std::uint64_t skipped = 0;
  PushMirrorOmitted omitted = {};
  std::int64_t lag_seconds = 0;
  std::int64_t checked_at = 0;
  bool checking = false;
  std::vector<PushMirrorItem> problems = {};
};
void for_fields(Is<PushMirror> auto& self, auto field) {
  field("name", self.name);
  field("url", self.url);
  field("node", self.node, {.about = "The node that has the lease of the rule, or empty."});
  field("paused", self.paused, {.about = "Why this site sends nothing, or empty. Only a confirmed primary sends."});
  field("error", self.error, {.about = "Why the target cannot be reached, or empty."});
  field("replicated", self.replicated);
  field("pending", self.pending);
  field("failed", self.failed);
  field("conflicts", self.conflicts);
  field("heldDeletes", self.held_deletes);
  field("skipped", self.skipped);
  field("omitted", self.omitted);
  field("lagSeconds", self.lag_seconds, {.about = "It is 0 only if everything has arrived or was skipped."});
  field("checkedAt", self.checked_at, {.about = "The start of the last complete check in Unix seconds, or 0."});
  field("checking", self.checking, {.about = "A requested check has not ended."});
  field("problems", self.problems, {.max = push_mirror::max_reported_problems});
}

struct PushMirrorList {
  static constexpr const char* about = "One entry for each rule. The counts are of tags and referrers.";
  std::vector<PushMirror> mirrors = {};
};
void for_fields(Is<PushMirrorList> auto& self, auto field) {
  field("mirrors", self.mirrors);
}

struct Arrival {
  std::string name = {};
  std::string state = {};
  bool away = false;
};
void for_fields(Is<Arrival> auto& self, auto field) {
  field("name", self.name);
  field("state", self.state, {.choices = "replicated unconfirmed pending failed skipped conflict"});
  field.sparse("away", self.away, {.about = "The target cannot be reached."});
}

struct ArrivalList {
  static constexpr const char* about =
      "The rules that select the image. There are none if it does not exist, but an unknown short digest gets 404.";
  std::vector<Arrival> mirrors = {};
};
void for_fields(Is<ArrivalList> auto& self, auto field) {
  field("mirrors", self.mirrors);
}

struct PushMirrorComparison {
  static constexpr const char* about = "The repositories, or a page of the differences in one.";
  // For a request without a repository.
  std::optional<std::vector<std::string>> repositories = {};
  std::optional<std::string> catalog_error = {};
  // For a request with one.
  std::optional<std::uint64_t> equal = {};
  std::optional<PushMirrorOmitted> omitted = {};
  std::optional<std::vector<PushMirrorItem>> differences = {};
  std::optional<std::string> next = {};
};
void for_fields(Is<PushMirrorComparison> auto& self, auto field) {
  field.sparse("repositories", self.repositories, {.about = "Those of both sites by their names here."});
  field.sparse("catalogError", self.catalog_error,
               {.about = "Why the repositories of the target are unknown, or empty."});
  field.sparse("equal", self.equal);
  field.sparse("omitted", self.omitted);
  field.sparse("differences", self.differences);
  field.sparse("next", self.next, {.about = "Empty on the last page."});
}

struct ResolvedConflicts {
  static constexpr const char* about = "The number of conflicts that were decided.";
  std::uint64_t count = 0;
  std::uint64_t pending = 0;
};
void for_fields(Is<ResolvedConflicts> auto& self, auto field) {
  field("count", self.count);
  field("pending", self.pending, {.about = "Those that had not reached the target after ten seconds."});
}

struct DecidedDeletes {
  static constexpr const char* about = "The number of deletes that were decided.";
  std::uint64_t count = 0;
};
void for_fields(Is<DecidedDeletes> auto& self, auto field) {
  field("count", self.count);
}

}  // namespace hansa::answers
