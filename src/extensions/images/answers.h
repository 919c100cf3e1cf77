// The answers of `hansa images` and `hansa repositories`. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::answers {

struct SkippedAttachment {
  std::string digest = {};
  std::string artifact_type = {};
};
void for_fields(Is<SkippedAttachment> auto& self, auto field) {
  field("digest", self.digest);
  field("artifactType", self.artifact_type);
}

struct ImageCopy {
  static constexpr const char* about =
      "The image in the target. Within one repository, the figures omit platforms and attachments.";
  bool dry_run = false;
  std::string repository = {};
  std::optional<oci::Tag> tag = {};
  std::string digest = {};
  std::optional<oci::Digest> replaced = {};
  std::uint64_t manifests = 0;
  std::uint64_t attachments = 0;
  std::uint64_t missing = 0;
  std::vector<SkippedAttachment> skipped = {};
  std::uint64_t bytes = 0;
  std::string warning = {};
};
void for_fields(Is<ImageCopy> auto& self, auto field) {
  field("dryRun", self.dry_run);
  field("repository", self.repository);
  field("tag", self.tag);
  field("digest", self.digest);
  field("replaced", self.replaced);
  field("manifests", self.manifests, {"The image and its platforms."});
  field("attachments", self.attachments);
  field("missing", self.missing, {"The platforms that the source lacks."});
  field("skipped", self.skipped,
        {"The attachments that `skipRefused` has omitted. What is attached to them is omitted too."});
  field("bytes", self.bytes);
  field.sparse("warning", self.warning,
               {"Present if a pull rule of the target refuses the image of a new tag, or cannot be checked yet. A tag "
                "that would move to a refused image gets 403."});
}

struct Deletion {
  static constexpr const char* about = "What this step has deleted, or would delete.";
  bool dry_run = false;
  std::uint64_t repositories = 0;
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;
  std::uint64_t bytes = 0;
  std::vector<std::string> names = {};
  std::int64_t keep_content_seconds = 0;
  std::string warning = {};
  std::string next = {};
};
void for_fields(Is<Deletion> auto& self, auto field) {
  field("dryRun", self.dry_run);
  field("repositories", self.repositories);
  field("manifests", self.manifests);
  field("tags", self.tags, {"Without those of attachments. A dry run counts up to 10000 of one manifest."});
  field("bytes", self.bytes, {"In a dry run, the size including layers that other images share."});
  field("names", self.names, {"In a dry run, up to 20 tags, or repositories of a namespace."});
  field("keepContentSeconds", self.keep_content_seconds, {"The longest time for which the history can restore it."});
  field.sparse("warning", self.warning, {"Present if the deletion of a repository may fill the history."});
  field.sparse("next", self.next);
}

struct PushOrder {
  static constexpr const char* about = "What retention does with the tags once their order is confirmed.";
  std::uint64_t removed = 0;
  std::uint64_t kept = 0;
  std::uint64_t undated = 0;
  std::vector<std::string> removed_tags = {};
  std::vector<std::string> kept_tags = {};
  std::string code = {};
  bool confirmed = false;
};
void for_fields(Is<PushOrder> auto& self, auto field) {
  field("removed", self.removed);
  field("kept", self.kept);
  field("undated", self.undated,
        {"Tags that are ordered by name, because they have no build date or that of another image."});
  field("removedTags", self.removed_tags, {"Up to 1000."});
  field("keptTags", self.kept_tags, {"Up to 1000."});
  field("code", self.code);
  field("confirmed", self.confirmed);
}

struct DescribedTag {
  std::string name = {};
  std::string digest = {};
  bool immutable = false;
  std::string blocked = {};
  bool unchecked = false;
};
void for_fields(Is<DescribedTag> auto& self, auto field) {
  field("name", self.name);
  field("digest", self.digest);
  field("immutable", self.immutable);
  field.sparse("blocked", self.blocked, {"With `checkPulls`. Why a pull rule would refuse the caller's pull now."});
  field.sparse("unchecked", self.unchecked,
               {"With `checkPulls`. Present if the rules reached no verdict within 5 seconds."});
}

struct DescribedTags {
  std::vector<DescribedTag> tags = {};
  bool truncated = false;
};
void for_fields(Is<DescribedTags> auto& self, auto field) {
  field("tags", self.tags);
  field("truncated", self.truncated);
}

}  // namespace hansa::answers
