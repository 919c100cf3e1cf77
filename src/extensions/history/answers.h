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
  field("kept", self.kept);
  field("subject", self.subject);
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
  field("time", self.time);
  field("action", self.action);
  field("user", self.user);
  field("method", self.method);
  field("credential", self.credential);
  field("scope", self.scope);
  field("object", self.object);
  field("detail", self.detail);
  field("changes", self.changes);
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

// Operations: listActivity.
struct ActivityPage {
  std::vector<ActivityEntry> entries = {};
  std::optional<std::string> next = {};
  std::optional<RepositoryHistory> repository = {};
};
void for_fields(Is<ActivityPage> auto& self, auto field) {
  field("entries", self.entries);
  field.sparse("next", self.next);
  field.sparse("repository", self.repository);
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
  field("pushedAt", self.pushed_at);
  field("pushedBy", self.pushed_by);
  field("lastTag", self.last_tag);
  field("pullable", self.pullable);
  field("kept", self.kept);
  field.sparse("size", self.size);
  field.sparse("lastPulledAt", self.last_pulled_at);
}

// Operations: listUntagged.
struct UntaggedPage {
  std::vector<UntaggedImage> images = {};
  std::string next = {};
};
void for_fields(Is<UntaggedPage> auto& self, auto field) {
  field("images", self.images);
  field.sparse("next", self.next);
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
  field("outcome", self.outcome);
  field.sparse("reason", self.reason);
  field.sparse("warning", self.warning);
  field.sparse("attachments", self.attachments);
  field.sparse("moreAttachments", self.more_attachments);
}

// Operations: restoreTags.
struct RestorePage {
  bool dry_run = false;
  std::vector<RestoreItem> items = {};
  std::string incomplete_until = {};
  std::string next = {};
};
void for_fields(Is<RestorePage> auto& self, auto field) {
  field("dryRun", self.dry_run);
  field("items", self.items);
  field.sparse("incompleteUntil", self.incomplete_until);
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
  field("pullable", self.pullable);
  field("shares", self.shares);
}

// Operations: purge.
struct Purge {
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
  field("purgedManifests", self.purged_manifests);
  field("purgedBytes", self.purged_bytes);
  field("protectedChanges", self.protected_changes);
  field("manifests", self.manifests);
  field("parts", self.parts);
  field("blobs", self.blobs);
  field("images", self.images);
  field("truncated", self.truncated);
  field("hiddenImages", self.hidden_images);
  field("caches", self.caches);
  field("targets", self.targets);
  field.sparse("sentToTargets", self.sent_to_targets);
  field.sparse("upstreams", self.upstreams);
}

}  // namespace hansa::answers
