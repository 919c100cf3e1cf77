#include "extensions/images/pulled_image.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/io/wait.h"
#include "base/json.h"
#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "base/size_text.h"
#include "catalog/query/image_parts.h"
#include "registry/manifest_loader.h"

namespace hansa::images {
namespace {

class ImagePull {
 public:
  ImagePull(const Agent& agent, const oci::RepositoryName& name, const Part& root, SkippedAttachments& skipped)
      : agent_(agent), name_(name), root_(root), skipped_(skipped), walk_(root.digest) {}

  io::Task<Result<PulledImage>> run() {
    while (const auto digest = walk_.next()) {
      Result<Part> part = root_;
      if (*digest != root_.digest) part = co_await pull_part(agent_, name_, *digest);
      if (part) HANSA_CO_RETURN_IF_ERROR(co_await add(*part));
      if (!part) HANSA_CO_RETURN_IF_ERROR(note_failure(*digest, part.error()));
      co_await io::yield();
    }
    for (const oci::Digest& digest : walk_.push_order()) {
      const auto found = pulled_.find(digest);
      if (found == pulled_.end()) continue;
      if (tags_[digest].empty() || !found->second.is_attachment) image_.parts.push_back(found->second);
      found->second.is_attachment = true;
      for (const oci::Tag& tag : tags_[digest]) image_.parts.emplace_back(found->second).tag = tag;
    }
    co_return std::move(image_);
  }

 private:
  bool is_attachment(const oci::Digest& digest) const { return walk_.is_in_attachment() && !listed_.contains(digest); }

  Result<void> note_failure(const oci::Digest& digest, const Error& error) {
    HANSA_TRY(const auto stored, agent_.catalog.read(&catalog::Snapshot::manifest_record, name_, digest));
    // A manifest whose data is lost must not pass for one that was never pushed.
    if (error.code == ErrorCode::not_found && !stored) {
      if (!is_attachment(digest)) ++image_.missing;
      return {};
    }
    if (!is_attachment(digest)) return error;
    return skipped_.add(digest, stored ? stored->record.artifact_type : "", error);
  }

  io::Task<Result<void>> add(Part part) {
    const oci::Digest digest = part.digest;
    bytes_ += part.body->size();
    if (bytes_ > max_copied_manifest_bytes) {
      co_return make_error(ErrorCode::too_large, Subject::manifest,
                           "the manifests of the image and its attachments exceed " +
                               size_text(max_copied_manifest_bytes) + "; copy it with a client such as oras");
    }
    if (is_attachment(digest) && tags_.contains(digest)) {
      HANSA_CO_TRY(part, co_await without_other_builds(part));
    }
    part.is_attachment = is_attachment(digest);
    for (const oci::Descriptor& child : part.manifest->children) {
      walk_.add_child(child.digest);
      if (!part.is_attachment) listed_.insert(child.digest);
    }
    HANSA_CO_RETURN_IF_ERROR(co_await add_referrers(digest));
    HANSA_CO_RETURN_IF_ERROR(co_await add_tagged_attachments(digest));
    pulled_.emplace(digest, std::move(part));
    co_return walk_.require_complete();
  }

  // An index of the referrers tag schema lists the attestations of all builds of a platform.
  io::Task<Result<Part>> without_other_builds(Part index) const {
    const auto is_other = [this](const oci::Descriptor& child) { return other_builds_.contains(child.digest.text()); };
    if (std::ranges::none_of(index.manifest->children, is_other)) co_return index;
    auto shorten = [&] {
      Json json = parse_json(*index.body);
      Json kept = Json::array();
      for (const Json& entry : json_member(json, "manifests")) {
        if (!other_builds_.contains(json_string(entry, "digest"))) kept.push_back(entry);
      }
      if (json.is_object()) json["manifests"] = std::move(kept);
      return format_json(json);
    };
    const std::string body = co_await registry::offload_if_large(index.body->size(), shorten);
    const auto digest = oci::Digest::compute(index.digest.algorithm(), as_bytes(body));
    co_return co_await make_part(digest, index.manifest->media_type, body);
  }

  io::Task<Result<void>> add_referrers(oci::Digest subject) {
    for (registry::Page page; !walk_.is_partial();) {
      HANSA_CO_TRY(const auth::Access who, co_await agent_.access_for("GET", ""));
      HANSA_CO_TRY(const auto list, co_await agent_.registry.list_referrers(who, name_, subject, {}, page));
      if (list.stale || list.partial) {
        co_return make_error(ErrorCode::unavailable, Subject::manifest,
                             "not all attachments of " + subject.text() + " can be listed now; try again");
      }
      auto divide = [&](catalog::Snapshot& view) -> Result<void> {
        for (const registry::Referrer& one : list.referrers) HANSA_RETURN_IF_ERROR(add_referrer(view, one));
        return {};
      };
      HANSA_CO_RETURN_IF_ERROR(
          co_await agent_.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(divide)));
      if (!list.more || list.referrers.empty()) break;
      page.after = list.referrers.back().descriptor.digest.text();
    }
    co_return {};
  }

  Result<void> add_referrer(catalog::Snapshot& view, const registry::Referrer& referrer) {
    const oci::Digest& digest = referrer.descriptor.digest;
    HANSA_TRY(const auto subject, catalog::subject_in_copies(view, name_, digest));
    if (subject) {
      walk_.add_attachment(digest);
    } else if (!listed_.contains(digest)) {
      other_builds_.insert(digest.text());
    }
    return {};
  }

  io::Task<Result<void>> add_tagged_attachments(oci::Digest subject) {
    for (const oci::Tag& tag : oci::attachment_tags(subject)) {
      HANSA_CO_TRY(const auth::Access who, co_await agent_.access_for("HEAD", tag.text()));
      const auto head = co_await agent_.registry.head_manifest(who, name_, tag);
      if (!head && head.error().code == ErrorCode::not_found) continue;
      HANSA_CO_TRY(const auto stored, agent_.catalog.read(&catalog::Snapshot::tag, name_, tag));
      // The pull of the attachment meets a refusal again, and reports it.
      if (!head && !(stored && registry::is_policy_refusal(head.error()))) co_return head.error();
      const oci::Digest& digest = head ? head->digest : stored->manifest.digest;
      if (digest == subject) continue;
      walk_.add_attachment(digest);
      tags_[digest].push_back(tag);
    }
    co_return {};
  }

  const Agent& agent_;
  const oci::RepositoryName& name_;
  const Part& root_;
  SkippedAttachments& skipped_;
  oci::ImageWalk<oci::Digest> walk_;
  std::map<oci::Digest, Part> pulled_;
  std::map<oci::Digest, std::vector<oci::Tag>> tags_;  // The attachment tags, by the manifest that they point to.
  std::set<oci::Digest> listed_;                       // The children of the image's own indexes.
  std::set<std::string> other_builds_;  // The digests of the attestations that are not part of the image.
  std::size_t bytes_ = 0;
  PulledImage image_;
};

}  // namespace

Result<void> SkippedAttachments::add(const oci::Digest& digest, const std::string& type, Error error) {
  const bool is_refusal = registry::is_policy_refusal(error) || registry::is_lint_refusal(error);
  if (is_refusal && are_allowed) {
    types.emplace(digest, type);
    return {};
  }
  if (is_refusal) error.message += "; to promote the image without it, skip refused attachments (--skip-refused)";
  return std::move(error).with_context("the attachment " + digest.text() + (type.empty() ? "" : " of type " + type));
}

io::Task<Result<Part>> make_part(oci::Digest digest, std::string media_type, std::string body) {
  const auto shared = std::make_shared<const std::string>(std::move(body));
  HANSA_CO_TRY(oci::Manifest parsed, co_await registry::parse_manifest_body(std::move(media_type), shared));
  co_return Part{digest, shared, std::make_shared<const oci::Manifest>(std::move(parsed))};
}

io::Task<Result<Part>> pull_part(const Agent& agent, const oci::RepositoryName& name, oci::Reference reference) {
  HANSA_CO_TRY(const auth::Access who, co_await reader_of(agent, name, oci::to_string(reference)));
  HANSA_CO_TRY(const auto content, co_await agent.registry.get_manifest(who, name, std::move(reference)));
  co_return co_await make_part(content.head.digest, content.head.media_type, *content.body);
}

io::Task<Result<PulledImage>> pull_image(const Agent& agent, const oci::RepositoryName& name, const Part& root,
                                         SkippedAttachments& skipped) {
  ImagePull pull(agent, name, root, skipped);
  co_return co_await pull.run();
}

}  // namespace hansa::images
