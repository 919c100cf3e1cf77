// The answers of `hansa space`. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "cluster/status/space_answers.h"

namespace hansa::answers {

struct PulledByDigest {
  static constexpr const char* about =
      "The untagged images that garbage collection keeps because clients have pulled them by digest.";
  std::uint64_t images = 0;
  std::uint64_t bytes = 0;
  bool complete = true;
};
void for_fields(Is<PulledByDigest> auto& self, auto field) {
  field("images", self.images);
  field("bytes", self.bytes, {"A part of `bytes.untagged`."});
  field("complete", self.complete, {"False if there are too many untagged manifests to examine all."});
}

struct SpaceOverview : Space {
  static constexpr const char* about = "The account of space.";
  bool stale = false;
  PulledByDigest pulled_by_digest = {};
  std::optional<std::vector<Space>> namespaces = {};
  std::optional<bool> truncated = {};
};
void for_fields(Is<SpaceOverview> auto& self, auto field) {
  for_fields(as_base<Space>(self), field);
  field("stale", self.stale, {"The metadata store did not respond."});
  field("pulledByDigest", self.pulled_by_digest);
  field.sparse("namespaces", self.namespaces, {"For getSpace, the accounts of the 100 largest."});
  field.sparse("truncated", self.truncated, {"For getSpace, whether there are more namespaces."});
}

struct PrunedItem {
  std::string repository = {};
  std::string digest = {};
  bool deleted = false;
  std::optional<std::string> reason = {};
};
void for_fields(Is<PrunedItem> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("deleted", self.deleted);
  field.sparse("reason", self.reason, {"Why it was spared."});
}

struct PrunePage {
  static constexpr const char* about = "What was deleted or spared.";
  std::vector<PrunedItem> items = {};
  std::string next = {};
};
void for_fields(Is<PrunePage> auto& self, auto field) {
  field("items", self.items);
  field.sparse("next", self.next, {"Present if there may be another page."});
}

}  // namespace hansa::answers
