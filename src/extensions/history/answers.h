// The answers of `hansa history`. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::answers {

struct TagChange {
  std::vector<oci::Tag> tags = {};
  std::optional<oci::Digest> from = {};
  std::optional<oci::Digest> to = {};
  bool deletes_manifest = false;
  bool kept = false;
  std::optional<oci::Digest> subject = {};
};
void for_fields(Is<TagChange> auto& self, auto field) {
  field("tags", self.tags);
  field("from", self.from);
  field("to", self.to);
  field("deletesManifest", self.deletes_manifest);
  field("kept", self.kept, {"The entry keeps the image `from`."});
  field("subject", self.subject, {"The image to which it is attached."});
}

struct ActivityEntry {
  std::string id = {};
  std::string time = {};
  std::string action = {};
  std::string user = {};
  std::string method = {};
  std::string credential = {};
  std::string scope = {};
  std::string object = {};
  std::string detail = {};
  std::vector<TagChange> changes = {};
};
void for_fields(Is<ActivityEntry> auto& self, auto field) {
  field("id", self.id);
  field("time", self.time, {.format = FieldFormat::time});
  field("action", self.action, {"For tags, push, delete, restore, retention, gc_undo, mirror, eviction or import."});
  field("user", self.user, {"Empty for an anonymous caller and for the registry itself."});
  field("method", self.method, {"How the user logged in, or command_line."});
  field("credential", self.credential,
        {"The id of the key or session. Only that user, owners and administrators see it."});
  field("scope", self.scope, {"A repository, a namespace, or empty for the registry."});
  field("object", self.object, {"What an administrative entry concerns."});
  field("detail", self.detail);
  field("changes", self.changes,
        {"Empty in an administrative entry. A change without tags attaches, deletes or brings back a manifest."});
}

struct RepositoryHistory {
  std::int64_t keep_content_seconds = 0;
  bool may_restore = false;
  bool may_purge = false;
};
void for_fields(Is<RepositoryHistory> auto& self, auto field) {
  field("keepContentSeconds", self.keep_content_seconds);
  field("mayRestore", self.may_restore);
  field("mayPurge", self.may_purge);
}

struct ActivityPage {
  static constexpr const char* about = "A page of entries.";
  std::vector<ActivityEntry> entries = {};
  std::optional<std::string> next = {};
  std::optional<RepositoryHistory> repository = {};
};
void for_fields(Is<ActivityPage> auto& self, auto field) {
  field("entries", self.entries);
  field.sparse("next", self.next, {"Present if there may be another page."});
  field.sparse("repository", self.repository, {"Present if the query names a repository."});
}

struct UntaggedImage {
  std::string digest = {};
  std::string media_type = {};
  std::string artifact_type = {};
  std::string pushed_at = {};
  std::string pushed_by = {};
  std::string last_tag = {};
  bool pullable = false;
  bool kept = false;
  std::optional<std::uint64_t> size = {};
  std::string last_pulled_at = {};
};
void for_fields(Is<UntaggedImage> auto& self, auto field) {
  field("digest", self.digest);
  field("mediaType", self.media_type);
  field("artifactType", self.artifact_type);
  field("pushedAt", self.pushed_at, {.format = FieldFormat::time});
  field("pushedBy", self.pushed_by);
  field("lastTag", self.last_tag, {"Known only for a kept image."});
  field("pullable", self.pullable);
  field("kept", self.kept);
  field.sparse("size", self.size,
               {"In bytes with its platforms. Absent if it is unknown or the image has too many parts."});
  field.sparse("lastPulledAt", self.last_pulled_at,
               {"Absent if this site has recorded no pull of this digest.", FieldFormat::time});
}

struct UntaggedPage {
  static constexpr const char* about = "A page of images, the newest first.";
  std::vector<UntaggedImage> images = {};
  std::string next = {};
};
void for_fields(Is<UntaggedPage> auto& self, auto field) {
  field("images", self.images);
  field.sparse("next", self.next, {"Present if there may be another page."});
}

struct RestoredAttachment {
  std::string digest = {};
  std::string artifact_type = {};
  bool restored = false;
};
void for_fields(Is<RestoredAttachment> auto& self, auto field) {
  field("digest", self.digest);
  field("artifactType", self.artifact_type);
  field("restored", self.restored);
}

struct RestoreItem {
  std::string repository = {};
  std::optional<oci::Tag> tag = {};
  std::optional<oci::Digest> from = {};
  std::optional<oci::Digest> to = {};
  std::string outcome = {};
  std::string reason = {};
  std::string warning = {};
  std::vector<RestoredAttachment> attachments = {};
  std::uint64_t more_attachments = 0;
};
void for_fields(Is<RestoreItem> auto& self, auto field) {
  field("repository", self.repository);
  field("tag", self.tag);
  field("from", self.from);
  field("to", self.to);
  field("outcome", self.outcome, {.choices = "restored removed newer failed"});
  field.sparse("reason", self.reason,
               {"Why it failed, what a restored index lacks, or why a pull rule refuses a restored tag."});
  field.sparse("warning", self.warning, {"The rules in force would remove it again."});
  field.sparse("attachments", self.attachments,
               {"Up to 100 referrers that return with it, or that had been deleted before and do not."});
  field.sparse("moreAttachments", self.more_attachments);
}

struct RestorePage {
  static constexpr const char* about =
      "The tags and images that differed. An item that failed does not stop the others. A page may be empty.";
  bool dry_run = false;
  std::vector<RestoreItem> items = {};
  std::string incomplete_until = {};
  std::string next = {};
};
void for_fields(Is<RestorePage> auto& self, auto field) {
  field("dryRun", self.dry_run);
  field("items", self.items);
  field.sparse("incompleteUntil", self.incomplete_until,
               {"The time from which the history is complete, if that is after `to`.", FieldFormat::time});
  field.sparse("next", self.next);
}

struct RemainingImage {
  std::string repository = {};
  std::string digest = {};
  std::vector<oci::Tag> tags = {};
  bool pullable = false;
  std::string shares = {};
};
void for_fields(Is<RemainingImage> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("tags", self.tags);
  field("pullable", self.pullable, {"If it is false, the history keeps the image."});
  field("shares", self.shares, {"The digest of the shared part."});
}

struct Purge {
  static constexpr const char* about =
      "What was purged, and where it may still be. Backups and exports since its push have it too.";
  bool dry_run = false;
  std::uint64_t purged_manifests = 0;
  std::uint64_t purged_bytes = 0;
  std::uint64_t protected_changes = 0;
  std::vector<oci::Digest> manifests = {};
  std::vector<oci::Digest> parts = {};
  std::vector<std::string> blobs = {};
  std::vector<RemainingImage> images = {};
  bool truncated = false;
  bool hidden_images = false;
  std::vector<std::string> caches = {};
  std::vector<std::string> targets = {};
  bool sent_to_targets = false;
  std::vector<std::string> upstreams = {};
};
void for_fields(Is<Purge> auto& self, auto field) {
  field("dryRun", self.dry_run);
  field("purgedManifests", self.purged_manifests, {"Those that are no longer kept. 0 means that nothing was."});
  field("purgedBytes", self.purged_bytes, {"The most that this frees. Images that can still be pulled do not count."});
  field("protectedChanges", self.protected_changes, {"Those whose content stays because of the minimum time."});
  field("manifests", self.manifests);
  field("parts", self.parts, {"Their children and attachments that go too."});
  field("blobs", self.blobs, {"Pullable until they are deleted or collected."});
  field("images", self.images, {"Those that have the digest or a part of it. The rarest parts come first."});
  field("truncated", self.truncated);
  field("hiddenImages", self.hidden_images, {"There are more in repositories that the caller cannot see."});
  field("caches", self.caches, {"The sites with cache nodes."});
  field("targets", self.targets, {"The registries that get copies."});
  field.sparse("sentToTargets", self.sent_to_targets,
               {"A push mirror deletes the image at its target once it is gone here."});
  field.sparse("upstreams", self.upstreams, {"The repositories from which polling rules copy."});
}

}  // namespace hansa::answers
