#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/reachability.h"
#include "extensions/images/deletion.h"
#include "extensions/images/deletion_parts.h"
#include "registry/permissions.h"

namespace hansa::images {
namespace {

constexpr std::size_t max_remembered_blobs = 100'000;  // Beyond it, a preview counts a shared layer more than once.

// Finds the manifests that go with an image.
class ImageScope {
 public:
  ImageScope(catalog::Snapshot& view, const oci::RepositoryName& name) : view_(view), name_(name) {}

  // Returns the root and then its parts, without those that something else needs.
  Result<std::vector<oci::Digest>> find(const oci::Digest& root) {
    std::vector<oci::Digest> found;
    oci::ImageWalk walk(root);
    while (const auto digest = walk.next()) {
      HANSA_TRY(const auto present, view_.manifest(name_, *digest));
      if (!present) continue;
      found.push_back(*digest);
      HANSA_RETURN_IF_ERROR(add_parts(*digest, walk));
      // An image with too many parts must remain deletable. Garbage collection takes those that were not reached.
      if (walk.is_partial()) break;
    }
    std::vector<oci::Digest> spared;
    for (const oci::Digest& digest : found) {
      HANSA_TRY(const bool shared, digest == root ? Result<bool>(false) : has_other_use(digest));
      if (shared) spared.push_back(digest);
    }
    for (std::size_t i = 0; i < spared.size(); ++i) {
      if (spared[i] == root) continue;
      if (const auto own = parts_.extract(spared[i]))
        spared.insert(spared.end(), own.mapped().begin(), own.mapped().end());
    }
    std::erase_if(found, [this](const oci::Digest& digest) { return !parts_.contains(digest); });
    return found;
  }

 private:
  Result<void> add_parts(const oci::Digest& digest, oci::ImageWalk<oci::Digest>& walk) {
    std::vector<oci::Digest>& parts = parts_[digest];
    HANSA_TRY(const auto references, view_.references(name_, digest));
    if (references) parts = references->children;
    for (const oci::Digest& child : parts) walk.add_child(child);
    const auto attachments = catalog::attachments_of(view_, name_, digest);
    if (!attachments) return attachments.error().code == ErrorCode::too_many ? Result<void>() : attachments.error();
    for (const catalog::AttachedManifest& attachment : *attachments) {
      parts.push_back(attachment.digest);
      walk.add_attachment(attachment.digest);
    }
    return {};
  }

  // Also returns true if a limit leaves that unknown.
  Result<bool> has_other_use(const oci::Digest& digest) {
    HANSA_TRY(const auto tags, view_.tags_of(name_, digest, catalog::max_examined_owners));
    const auto is_other_tag = [&](const oci::Tag& tag) {
      const auto subject = oci::subject_of(tag.text(), digest);
      return !subject || !parts_.contains(*subject);
    };
    if (tags.size() == catalog::max_examined_owners || std::ranges::any_of(tags, is_other_tag)) return true;
    HANSA_TRY(auto owners, catalog::Reachability(view_).indexes_of(name_, digest, catalog::max_examined_owners));
    if (owners.size() == catalog::max_examined_owners) return true;
    HANSA_TRY(const auto subjects, present_subjects(view_, name_, digest));
    owners.insert(owners.end(), subjects.begin(), subjects.end());
    return std::ranges::any_of(owners, [this](const oci::Digest& owner) { return !parts_.contains(owner); });
  }

  catalog::Snapshot& view_;
  const oci::RepositoryName& name_;
  std::map<oci::Digest, std::vector<oci::Digest>> parts_;  // The direct parts of each manifest that may go.
};

Result<oci::Digest> named_manifest(catalog::Snapshot& view, const ImageDeletion& request) {
  if (const auto* tag = std::get_if<oci::Tag>(&request.reference)) {
    HANSA_TRY(const auto tagged, view.tag(request.repository, *tag));
    if (tagged) return tagged->manifest.digest;
  } else {
    HANSA_TRY(const auto manifest, view.manifest(request.repository, std::get<oci::Digest>(request.reference)));
    if (manifest) return manifest->digest;
  }
  return make_error(ErrorCode::not_found, Subject::manifest,
                    "repository " + request.repository.text() + " has no image " + oci::to_string(request.reference));
}

Result<std::uint64_t> bytes_of_manifests(catalog::Snapshot& view, const oci::RepositoryName& name,
                                         const std::vector<oci::Digest>& manifests) {
  std::uint64_t bytes = 0;
  std::set<oci::Digest> counted;
  for (const oci::Digest& manifest : manifests) {
    HANSA_TRY(const auto references, view.references(name, manifest));
    std::vector<oci::Digest> files = references.value_or(catalog::References()).blobs;
    files.push_back(manifest);
    for (const oci::Digest& file : files) {
      if (counted.contains(file)) continue;
      if (counted.size() < max_remembered_blobs) counted.insert(file);
      HANSA_TRY(const std::uint64_t size, view.size_of(file));
      bytes += size;
    }
  }
  return bytes;
}

// Says how to delete a manifest that `index` lists. The deletion of the index spares a manifest that has another use,
// such as an attachment of an image that stays.
Result<std::string> advice_for_listed(catalog::Snapshot& view, const oci::RepositoryName& name,
                                      const oci::Digest& manifest, const oci::Digest& index) {
  HANSA_TRY(const auto going, ImageScope(view, name).find(index));
  if (std::ranges::count(going, manifest) > 0)
    return "is a part of the index " + index.text() + "; delete that instead";
  HANSA_TRY(const auto tags, view.tags_of(name, index, catalog::max_examined_owners));
  HANSA_TRY(const auto subjects, present_subjects(view, name, manifest));
  const auto is_referrers_tag = [&](const oci::Tag& tag) {
    return std::ranges::any_of(subjects, [&](const oci::Digest& one) { return oci::attachment_tag(one, "") == tag; });
  };
  if (!tags.empty() && std::ranges::all_of(tags, is_referrers_tag)) {
    return "is listed in the index of referrers " + index.text() +
           "; delete that index first, and then repeat this command. The attachments do not need the index here";
  }
  return "is a part of the index " + index.text() +
         " and is also used elsewhere; delete that index first, and then repeat this command";
}

struct ImagePlan {
  std::vector<oci::Digest> manifests = {};  // The root is the first.
  catalog::Revision revision = 0;
  Deleted preview = {};
};

Result<ImagePlan> plan_image(catalog::Snapshot& view, const ImageDeletion& request, bool detects_collisions) {
  const oci::RepositoryName& name = request.repository;
  HANSA_TRY(const oci::Digest root, named_manifest(view, request));
  const auto refusal = [&](const std::string& why) {
    return make_error(ErrorCode::wrong_state, Subject::manifest, name.text() + "@" + root.text() + " " + why);
  };
  HANSA_TRY(const auto indexes, catalog::Reachability(view).indexes_of(name, root, 1));
  if (!indexes.empty()) {
    HANSA_TRY(const std::string advice, advice_for_listed(view, name, root, indexes[0]));
    return refusal(advice);
  }
  HANSA_TRY(const auto tags, view.tags_of(name, root, catalog::max_examined_tags));
  if (request.untagged && !tags.empty()) return refusal("now has the tag " + tags[0].text() + "; delete that first");
  if (tags.size() > 1 && (detects_collisions || std::holds_alternative<oci::Tag>(request.reference))) {
    return refusal("has several tags, including " + tags[0].text() + " and " + tags[1].text() +
                   (detects_collisions ? "; delete the tags first (detectManifestCollision)"
                                       : "; name its digest to delete it with all of them"));
  }
  ImagePlan plan{.revision = view.revision()};
  HANSA_TRY(plan.manifests, ImageScope(view, name).find(root));
  plan.preview = {.manifests = plan.manifests.size(), .tags = tags.size()};
  if (!request.dry_run) return plan;
  for (std::size_t i = 0; i < std::min(tags.size(), max_previewed_names); ++i)
    plan.preview.names.push_back(tags[i].text());
  HANSA_TRY(plan.preview.bytes, bytes_of_manifests(view, name, plan.manifests));
  return plan;
}

// Returns false if another manifest needs the part, or if a client has pushed it again.
io::Task<Result<bool>> delete_part(const Agent& agent, const oci::RepositoryName& name, const oci::Digest& part,
                                   catalog::Revision seen) {
  auto read = [&](catalog::Snapshot& view) { return is_needed(view, name, part, true); };
  HANSA_CO_TRY(const bool needed,
               co_await agent.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  if (needed) co_return false;
  const Result<bool> deleted = co_await delete_seen(agent, name, part, seen);
  if (deleted) co_return true;
  const ErrorCode code = deleted.error().code;
  co_return code == ErrorCode::referenced || code == ErrorCode::wrong_state ? Result<bool>(false) : deleted;
}

}  // namespace

io::Task<Result<Deleted>> delete_image(const Agent& agent, const ImageDeletion& request) {
  const oci::RepositoryName& name = request.repository;
  HANSA_CO_TRY(const auth::Access who, co_await agent.access_for("DELETE", oci::to_string(request.reference)));
  HANSA_CO_RETURN_IF_ERROR(registry::require(who, auth::Action::remove, name));
  HANSA_CO_RETURN_IF_ERROR(co_await reader_of(agent, name, ""));
  auto read = [&](catalog::Snapshot& view) { return plan_image(view, request, who.detects_collisions(name)); };
  HANSA_CO_TRY(const ImagePlan plan,
               co_await agent.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
  for (const oci::Digest& digest : plan.manifests)
    HANSA_CO_RETURN_IF_ERROR(co_await check_deletion(agent, name, digest));
  if (request.dry_run) co_return plan.preview;
  HANSA_CO_RETURN_IF_ERROR(co_await delete_seen(agent, name, plan.manifests.front(), plan.revision));
  // A part with several owners waits for a later pass.
  std::vector<oci::Digest> left(plan.manifests.begin() + 1, plan.manifests.end());
  for (std::size_t pass = 0; pass < oci::max_image_depth; ++pass) {
    const std::vector<oci::Digest> tried = std::exchange(left, {});
    for (const oci::Digest& part : tried) {
      HANSA_CO_TRY(const bool gone, co_await delete_part(agent, name, part, plan.revision));
      if (!gone) left.push_back(part);
    }
    if (left.size() == tried.size()) break;
  }
  co_return Deleted{.manifests = plan.manifests.size() - left.size(), .tags = plan.preview.tags};
}

}  // namespace hansa::images
