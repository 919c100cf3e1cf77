#include "extensions/policy/signature_tags.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/json.h"
#include "extensions/policy/attachments.h"

namespace hansa::policy {
namespace {

bool enforces_signatures(const RepositorySettings& settings, const oci::RepositoryName& name) {
  for (std::size_t i = 0; i < settings.rule_count(); ++i) {
    const Rule& rule = settings.rule(i);
    if (rule.require_signature && !rule.audit && rule.applies_to(name)) return true;
  }
  return false;
}

// Compares what a verifier reads. cosign writes the other fields of a layer in its own way.
bool appends_layers(const std::string& later, const std::string& earlier) {
  const Json before = parse_json(earlier);
  const Json after = parse_json(later);
  const Json& kept = json_member(before, "layers");
  const Json& layers = json_member(after, "layers");
  const auto is_same = [](const Json& a, const Json& b) {
    const Json& annotations = json_member(a, "annotations");
    return json_text(a, "digest") == json_text(b, "digest") &&
           (annotations.empty() || annotations == json_member(b, "annotations"));
  };
  return !kept.is_array() || (layers.is_array() && layers.size() >= kept.size() &&
                              std::equal(kept.begin(), kept.end(), layers.begin(), is_same));
}

}  // namespace

io::Task<Result<registry::Amendment>> SignatureTags::before_push(registry::ManifestWrite write) {
  std::erase_if(write.tags, [](const oci::Tag& tag) { return !is_cosign_signature_tag(tag.text()); });
  if (write.tags.empty() || write.who.may(auth::Action::remove, write.repository)) co_return registry::Amendment();
  HANSA_CO_TRY(const RepositorySettings settings, settings_.of(write.repository, write.who));
  if (!enforces_signatures(settings, write.repository)) co_return registry::Amendment();
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  std::set<oci::Digest> replaceable{write.digest};
  for (const oci::Tag& tag : write.tags) {
    HANSA_CO_TRY(const auto current, catalog_.read(&catalog::Snapshot::tag, write.repository, tag));
    if (!current || write.manifest->kind != oci::ManifestKind::image) continue;
    HANSA_CO_TRY(const auto body,
                 co_await loader_.load(write.repository, current->manifest.digest, current->manifest.size));
    auto compare = [&] { return appends_layers(*write.body, *body); };
    if (co_await registry::offload_if_large(body->size() + write.body->size(), std::move(compare)))
      replaceable.insert(current->manifest.digest);
  }
  co_return registry::Amendment([write = std::move(write), replaceable](const catalog::Planning& planning,
                                                                        catalog::Plan&) -> Result<void> {
    // A manifest keeps the kind of its first push, and no signature is read from an index.
    HANSA_TRY(const auto stored, planning.view.manifest(write.repository, write.digest));
    const bool is_index = stored && stored->kind == oci::ManifestKind::index;
    for (const oci::Tag& tag : write.tags) {
      HANSA_TRY(const auto current, planning.view.tag(write.repository, tag));
      if (!current || (replaceable.contains(current->manifest.digest) && !is_index)) continue;
      return registry::policy_refusal("the push would remove signatures from " + write.repository.text() + ":" +
                                      tag.text() + ", which needs the permission to delete; sign again to add to them");
    }
    return {};
  });
}

}  // namespace hansa::policy
