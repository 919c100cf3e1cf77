#include "extensions/images/pulled_image.h"

#include <map>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "base/oci/image_walk.h"
#include "base/size_text.h"
#include "registry/manifest_loader.h"

namespace hansa::images {
namespace {

using AttachmentTags = std::map<oci::Digest, std::vector<oci::Tag>>;  // By the manifest that they point to.

io::Task<Result<void>> add_attachments(const Agent& agent, const oci::RepositoryName& name, oci::Digest subject,
                                       oci::ImageWalk<oci::Digest>& walk, AttachmentTags& tags) {
  for (registry::Page page; !walk.is_partial();) {
    HANSA_CO_TRY(const auth::Access who, co_await agent.access_for("GET", ""));
    HANSA_CO_TRY(const auto list, co_await agent.registry.list_referrers(who, name, subject, {}, page));
    if (list.stale || list.partial) {
      co_return make_error(ErrorCode::unavailable, Subject::manifest,
                           "not all attachments of " + subject.text() + " can be listed now; try again");
    }
    for (const registry::Referrer& referrer : list.referrers) walk.add_attachment(referrer.descriptor.digest);
    if (!list.more || list.referrers.empty()) break;
    page.after = list.referrers.back().descriptor.digest.text();
  }
  for (const oci::Tag& tag : oci::attachment_tags(subject)) {
    HANSA_CO_TRY(const auth::Access who, co_await agent.access_for("HEAD", tag.text()));
    const auto head = co_await agent.registry.head_manifest(who, name, tag);
    if (!head && head.error().code != ErrorCode::not_found) co_return head.error();
    if (!head || head->digest == subject) continue;
    walk.add_attachment(head->digest);
    tags[head->digest].push_back(tag);
  }
  co_return {};
}

}  // namespace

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

io::Task<Result<PulledImage>> pull_image(const Agent& agent, const oci::RepositoryName& name, const Part& root) {
  PulledImage image;
  std::map<oci::Digest, Part> pulled;
  AttachmentTags tags;
  std::size_t bytes = 0;
  oci::ImageWalk walk(root.digest);
  while (const auto digest = walk.next()) {
    Result<Part> part = root;
    if (*digest != root.digest) part = co_await pull_part(agent, name, *digest);
    if (!part && part.error().code != ErrorCode::not_found) co_return part.error();
    if (!part) {
      // A manifest whose data is lost must not pass for one that was never pushed.
      HANSA_CO_TRY(const auto recorded, agent.catalog.read(&catalog::Snapshot::manifest, name, *digest));
      if (recorded) co_return part.error();
      if (!walk.is_in_attachment()) ++image.missing;
      continue;
    }
    bytes += part->body->size();
    if (bytes > max_copied_manifest_bytes) {
      co_return make_error(ErrorCode::too_large, Subject::manifest,
                           "the manifests of the image and its attachments exceed " +
                               size_text(max_copied_manifest_bytes) + "; copy it with a client such as oras");
    }
    part->is_attachment = walk.is_in_attachment();
    for (const oci::Descriptor& child : part->manifest->children) walk.add_child(child.digest);
    HANSA_CO_RETURN_IF_ERROR(co_await add_attachments(agent, name, *digest, walk, tags));
    HANSA_CO_RETURN_IF_ERROR(walk.require_complete());
    pulled.emplace(*digest, *std::move(part));
    co_await io::yield();
  }
  for (const oci::Digest& digest : walk.push_order()) {
    const auto found = pulled.find(digest);
    if (found == pulled.end()) continue;
    if (tags[digest].empty() || !found->second.is_attachment) image.parts.push_back(found->second);
    found->second.is_attachment = true;
    for (const oci::Tag& tag : tags[digest]) image.parts.emplace_back(found->second).tag = tag;
  }
  co_return image;
}

}  // namespace hansa::images
