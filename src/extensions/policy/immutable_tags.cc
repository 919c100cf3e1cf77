#include "extensions/policy/immutable_tags.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace hansa::policy {
namespace {

constexpr std::size_t max_examined_tags = 10'000;  // Of one manifest that is deleted.

Error immutable(const oci::RepositoryName& name, const oci::Tag& tag, const std::string& consequence) {
  return registry::policy_refusal("the tag " + name.text() + ":" + tag.text() + " is immutable" + consequence);
}

Result<void> require_unmoved(catalog::Snapshot& view, const registry::ManifestWrite& write) {
  for (const oci::Tag& tag : write.tags) {
    HANSA_TRY(const auto current, view.tag(write.repository, tag));
    if (!current || current->manifest.digest == write.digest) continue;
    return immutable(write.repository, tag,
                     " and points to " + current->manifest.digest.text() + "; push the image under a new tag");
  }
  return {};
}

Result<void> require_deletable(catalog::Snapshot& view, const Settings& settings,
                               const registry::ManifestDeletion& deletion) {
  const oci::RepositoryName& name = deletion.repository;
  std::vector<oci::Tag> tags;
  if (const auto* tag = std::get_if<oci::Tag>(&deletion.reference)) {
    tags.push_back(*tag);
  } else {
    HANSA_TRY(tags, view.tags_of(name, std::get<oci::Digest>(deletion.reference), max_examined_tags));
  }
  for (const oci::Tag& tag : tags) {
    if (!settings.is_immutable(name, tag)) continue;
    return immutable(name, tag, "; it and its manifest can be deleted only after an administrator changes the policy");
  }
  if (tags.size() < max_examined_tags) return {};
  return registry::policy_refusal("the manifest has too many tags to show that none is immutable; delete tags first");
}

}  // namespace

io::Task<Result<registry::Amendment>> ImmutableTags::before_push(registry::ManifestWrite write) {
  const auto settings = settings_.get();
  std::erase_if(write.tags, [&](const oci::Tag& tag) { return !settings->is_immutable(write.repository, tag); });
  if (write.tags.empty()) co_return registry::Amendment();
  co_return registry::Amendment([write = std::move(write)](const catalog::Planning& planning, catalog::Plan&) {
    return require_unmoved(planning.view, write);
  });
}

io::Task<Result<registry::Amendment>> ImmutableTags::before_deletion(registry::ManifestDeletion deletion) {
  const auto settings = settings_.get();
  const auto protects = [&](const Rule& rule) {
    return !rule.immutable_tags.empty() && rule.applies_to(deletion.repository);
  };
  if (std::ranges::none_of(settings->rules, protects)) co_return registry::Amendment();
  co_return registry::Amendment(
      [settings, deletion = std::move(deletion)](const catalog::Planning& planning, catalog::Plan&) {
        return require_deletable(planning.view, *settings, deletion);
      });
}

}  // namespace hansa::policy
