// The account of space, which is part of the cluster status and of a namespace. See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/json_schema.h"

namespace hansa::answers {

struct LimitUse {
  std::uint64_t used = 0;
  std::uint64_t limit = 0;
  double ratio() const { return limit == 0 ? 0 : static_cast<double>(used) / static_cast<double>(limit); }
};
void for_fields(Is<LimitUse> auto& self, auto field) {
  field("used", self.used);
  field("limit", self.limit, {"0 means none."});
}

// These two only describe the keys of the maps in Space.
struct SpaceParts {
  static constexpr const char* about = "Each blob counts in one part.";
  std::uint64_t bytes = 0;
};
void for_fields(Is<SpaceParts> auto& self, auto field) {
  for (const char* part : {"tagged", "untagged", "mirrored"}) field(part, self.bytes);
  field("kept", self.bytes, {"By the history."});
  field("unattached", self.bytes, {"Uploaded without a manifest."});
  field("uploads", self.bytes, {"In open uploads."});
  field("waiting", self.bytes, {"For garbage collection."});
}

struct SpaceLimits {
  static constexpr const char* about = "The limits that apply. All but `changes` are in bytes.";
  std::optional<LimitUse> use = {};
};
void for_fields(Is<SpaceLimits> auto& self, auto field) {
  for (const char* limit : {"quota", "uploads", "waiting", "history", "changes"}) field.sparse(limit, self.use);
}

struct Space {
  std::string name = {};
  std::uint64_t total = 0;
  std::map<std::string, std::uint64_t> bytes = {};  // This and `remedies` have the keys of registry::key_of(SpacePart).
  std::map<std::string, std::string> remedies = {};
  std::map<std::string, LimitUse> limits = {};
  std::optional<LimitUse> metadata = {};
  bool loading = false;
  bool all_uploads = false;
  std::vector<std::string> warnings = {};
};
void for_fields(Is<Space> auto& self, auto field) {
  field.sparse("name", self.name, {"Absent for the registry."});
  field("total", self.total);
  field("bytes", self.bytes, {.shape = shape_of<SpaceParts>});
  field("remedies", self.remedies, {"What frees each part that is not empty."});
  field("limits", self.limits, {.shape = shape_of<SpaceLimits>});
  field.sparse("metadata", self.metadata);
  field("loading", self.loading, {"The layers of some large manifests are not assigned to them yet."});
  field("allUploads", self.all_uploads, {"False if the open uploads of other members may be missing."});
  field.sparse("warnings", self.warnings,
               {"For the registry, the quotas that are nearly used. The status adds the disks."});
}

}  // namespace hansa::answers
