// The answers of the admin routes of the core, other than the cluster status. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct OperationMessage {
  static constexpr const char* about = "A message for the operator.";
  std::string message = {};
};
void for_fields(Is<OperationMessage> auto& self, auto field) {
  field("message", self.message);
}

struct CollectionResult {
  static constexpr const char* about = "The result of collectGarbage and undoCollection.";
  std::string message = {};
  std::optional<std::uint64_t> tags = {};
  std::optional<std::uint64_t> records = {};
  std::optional<std::uint64_t> blobs = {};
  std::optional<std::uint64_t> manifests = {};
  std::optional<std::uint64_t> files = {};
  std::optional<std::uint64_t> impossible = {};
};
void for_fields(Is<CollectionResult> auto& self, auto field) {
  field("message", self.message);
  field.sparse("tags", self.tags, {"Absent after a dry run of collectGarbage."});
  field.sparse("records", self.records, {"Only from collectGarbage, and not after a dry run."});
  field.sparse("blobs", self.blobs, {"Only from collectGarbage, and not after a dry run."});
  field.sparse("manifests", self.manifests, {"Only from undoCollection."});
  field.sparse("files", self.files, {"Only from undoCollection, and not after a dry run."});
  field.sparse("impossible", self.impossible, {"Only from undoCollection, and not after a dry run."});
}

struct ScrubProgress {
  static constexpr const char* about = "The progress of scrub.";
  std::uint64_t checked = 0;
  std::uint64_t checked_bytes = 0;
};
void for_fields(Is<ScrubProgress> auto& self, auto field) {
  field("checked", self.checked);
  field("checkedBytes", self.checked_bytes);
}

struct ScrubResult : ScrubProgress {
  static constexpr const char* about = "The result of scrub. Its lists have digests.";
  std::vector<std::string> corrupt = {};
  std::vector<std::string> unreadable = {};
  std::vector<std::string> first_missing = {};
  std::uint64_t missing = 0;
  std::uint64_t unlisted = 0;
  bool on_bucket = false;
};
void for_fields(Is<ScrubResult> auto& self, auto field) {
  for_fields(as_base<ScrubProgress>(self), field);
  field("corrupt", self.corrupt);
  field("unreadable", self.unreadable);
  field("firstMissing", self.first_missing);
  field("missing", self.missing);
  field("unlisted", self.unlisted);
  field("onBucket", self.on_bucket);
}

struct JoinUrl {
  std::string join = {};
};
void for_fields(Is<JoinUrl> auto& self, auto field) {
  field("join", self.join);
}

struct StoredRecord {
  std::string key = {};
  std::uint64_t create_revision = 0;
  std::uint64_t mod_revision = 0;
  std::uint64_t version = 0;
  std::optional<Json> value = {};
  std::optional<std::string> hex = {};
};
void for_fields(Is<StoredRecord> auto& self, auto field) {
  field("key", self.key);
  field("createRevision", self.create_revision);
  field("modRevision", self.mod_revision);
  field("version", self.version, {"The number of writes since the record was created."});
  field.sparse("value", self.value, {"The JSON of the record."});
  field.sparse("hex", self.hex, {"The bytes of a record that is not JSON."});
}

struct ReadOnlySwitch {
  bool read_only = false;
  std::string reason = {};
};
void for_fields(Is<ReadOnlySwitch> auto& self, auto field) {
  field("readOnly", self.read_only);
  field("reason", self.reason);
}

}  // namespace hansa::answers
