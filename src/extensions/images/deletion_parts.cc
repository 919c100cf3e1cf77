#include "extensions/images/deletion_parts.h"

#include <utility>

#include "catalog/query/image_parts.h"
#include "registry/permissions.h"

namespace hansa::images {

Result<std::vector<oci::Digest>> present_subjects(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                  const oci::Digest& digest) {
  HANSA_TRY(const auto subjects, catalog::subjects_of(view, name, digest));
  std::vector<oci::Digest> present;
  for (const oci::Digest& subject : subjects) {
    HANSA_TRY(const auto manifest, view.manifest(name, subject));
    if (manifest) present.push_back(subject);
  }
  return present;
}

Result<bool> is_needed(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                       bool by_subjects) {
  HANSA_TRY(const bool listed, view.is_child(name, digest));
  if (listed || !by_subjects) return listed;
  HANSA_TRY(const auto subjects, present_subjects(view, name, digest));
  return !subjects.empty();
}

io::Task<Result<void>> check_deletion(const Agent& agent, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_CO_TRY(const auth::Access who, co_await agent.access_for("DELETE", digest.text()));
  HANSA_CO_RETURN_IF_ERROR(registry::require(who, auth::Action::remove, name));
  registry::ManifestDeletion deletion{.who = who, .repository = name, .reference = digest};
  HANSA_CO_TRY(const registry::Amendment rules, co_await agent.hooks.before_deletion(std::move(deletion)));
  auto ask = [&](catalog::Snapshot& view) { return ask_rules(view, rules); };
  co_return co_await agent.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(ask));
}

io::Task<Result<bool>> delete_seen(const Agent& agent, const oci::RepositoryName& name, oci::Reference reference,
                                   catalog::Revision seen) {
  HANSA_CO_TRY(auth::Access who, co_await agent.access_for("DELETE", oci::to_string(reference)));
  who.options.unmodified_since = seen;
  const Result<void> deleted = co_await agent.registry.delete_manifest(std::move(who), name, std::move(reference));
  if (!deleted && deleted.error().code != ErrorCode::not_found) co_return deleted.error();
  co_return static_cast<bool>(deleted);
}

}  // namespace hansa::images
