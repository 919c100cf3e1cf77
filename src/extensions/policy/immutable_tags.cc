#include "extensions/policy/immutable_tags.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/json.h"
#include "base/oci/attachment.h"
#include "catalog/query/image_parts.h"

namespace hansa::policy {
namespace {

Error immutable(const oci::RepositoryName& name, const oci::Tag& tag, const std::string& consequence) {
  return registry::policy_refusal("the tag " + name.text() + ":" + tag.text() + " is immutable" + consequence);
}

// Returns the manifest of a tag if it decides whether the tag is an attachment, and otherwise a digest of nothing.
Result<oci::Digest> deciding_target(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag) {
  if (!oci::has_digest_form(tag)) return oci::Digest();
  HANSA_TRY(const auto current, view.tag(name, tag));
  return current ? current->manifest.digest : oci::Digest();
}

// Fails if the manifest has an immutable tag, or is a part of one that has.
Result<void> require_unprotected(catalog::Snapshot& view, const RepositorySettings& settings,
                                 const oci::RepositoryName& name, const oci::Digest& digest,
                                 const std::string& consequence) {
  const auto tag = find_tag_above(view, name, digest, [&](const oci::Tag& one) {
    const auto target = deciding_target(view, name, one);
    return !target || settings.is_immutable(name, one, *target);
  });
  if (tag) return *tag ? Result<void>(immutable(name, **tag, consequence)) : Result<void>();
  if (tag.error().code != ErrorCode::too_many) return tag.error();
  return registry::policy_refusal("the manifest has too many tags to show that none is immutable; delete tags first");
}

// A signature of cosign is an annotation of its layer, so whole entries are compared.
bool has_all_entries(const std::string& later, const std::string& earlier) {
  const Json before = parse_json(earlier);
  const Json after = parse_json(later);
  return std::ranges::all_of(std::array{"layers", "manifests"}, [&](const char* list) {
    std::set<std::string> kept;
    for (const Json& entry : json_member(after, list)) kept.insert(format_json(entry));
    const Json& entries = json_member(before, list);
    return std::all_of(entries.begin(), entries.end(),
                       [&](const Json& entry) { return kept.contains(format_json(entry)); });
  });
}

Result<void> require_unmoved(catalog::Snapshot& view, const RepositorySettings& settings,
                             const registry::ManifestWrite& write, const std::vector<oci::Digest>& extended) {
  for (const oci::Tag& tag : write.tags) {
    HANSA_TRY(const auto current, view.tag(write.repository, tag));
    if (!current || current->manifest.digest == write.digest) continue;
    const auto subject = oci::subject_of(tag.text(), current->manifest.digest);
    if (!subject) {
      if (!settings.is_immutable(write.repository, tag, current->manifest.digest)) continue;
      return immutable(write.repository, tag,
                       " and points to " + current->manifest.digest.text() + "; push the image under a new tag");
    }
    if (std::ranges::count(extended, current->manifest.digest) > 0) continue;
    HANSA_RETURN_IF_ERROR(
        require_unprotected(view, settings, write.repository, *subject,
                            ", so " + tag.text() + " must keep the entries that it has; add to them instead"));
  }
  return {};
}

Result<void> require_deletable(catalog::Snapshot& view, const RepositorySettings& settings,
                               const registry::ManifestDeletion& deletion) {
  const oci::RepositoryName& name = deletion.repository;
  const std::string consequence =
      "; it, its manifest and their attachments can be deleted only after the policy has been changed";
  const auto* tag = std::get_if<oci::Tag>(&deletion.reference);
  if (tag == nullptr)
    return require_unprotected(view, settings, name, std::get<oci::Digest>(deletion.reference), consequence);
  HANSA_TRY(const oci::Digest target, deciding_target(view, name, *tag));
  if (settings.is_immutable(name, *tag, target)) return immutable(name, *tag, consequence);
  const auto subject = oci::subject_of(tag->text(), target);
  return subject ? require_unprotected(view, settings, name, *subject, consequence) : Result<void>();
}

}  // namespace

io::Task<Result<std::vector<oci::Digest>>> ImmutableTags::find_extended(const registry::ManifestWrite& write) {
  std::vector<oci::Digest> extended;
  for (const oci::Tag& tag : write.tags) {
    if (!oci::has_digest_form(tag)) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
    HANSA_CO_TRY(const auto current, catalog_.read(&catalog::Snapshot::tag, write.repository, tag));
    if (!current || current->manifest.digest == write.digest) continue;
    HANSA_CO_TRY(const auto body,
                 co_await loader_.load(write.repository, current->manifest.digest, current->manifest.size));
    auto compare = [&] { return has_all_entries(*write.body, *body); };
    if (co_await registry::offload_if_large(body->size() + write.body->size(), std::move(compare)))
      extended.push_back(current->manifest.digest);
  }
  co_return extended;
}

io::Task<Result<registry::Amendment>> ImmutableTags::before_push(registry::ManifestWrite write) {
  HANSA_CO_TRY(const RepositorySettings settings, settings_.of(write.repository, write.who));
  std::erase_if(write.tags, [&](const oci::Tag& tag) {
    return !oci::has_digest_form(tag) && !settings.is_immutable(write.repository, tag, write.digest);
  });
  if (write.tags.empty() || !settings.has_immutable_tags(write.repository)) co_return registry::Amendment();
  HANSA_CO_TRY(auto extended, co_await find_extended(write));
  co_return registry::Amendment([settings, write = std::move(write), extended = std::move(extended)](
                                    const catalog::Planning& planning, catalog::Plan&) {
    return require_unmoved(planning.view, settings, write, extended);
  });
}

io::Task<Result<registry::Amendment>> ImmutableTags::before_deletion(registry::ManifestDeletion deletion) {
  HANSA_CO_TRY(const RepositorySettings settings, settings_.of(deletion.repository));
  if (!settings.has_immutable_tags(deletion.repository)) co_return registry::Amendment();
  co_return registry::Amendment(
      [settings, deletion = std::move(deletion)](const catalog::Planning& planning, catalog::Plan&) {
        return require_deletable(planning.view, settings, deletion);
      });
}

}  // namespace hansa::policy
