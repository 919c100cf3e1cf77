#include "extensions/images/deleted_children.h"

#include <utility>

namespace hansa::images {
namespace {

// The push compares the repository's delete guard, so no child can go between this check and the commit.
Result<void> require_no_deleted_child(catalog::Snapshot& view, const registry::ManifestWrite& write) {
  const oci::RepositoryName& name = write.repository;
  HANSA_TRY(const catalog::Revision stored, view.mod_of(catalog::keys::manifest(name, write.digest)));
  if (stored != 0) return {};
  for (const oci::Descriptor& child : write.manifest->children) {
    HANSA_TRY(const catalog::Revision present, view.mod_of(catalog::keys::manifest(name, child.digest)));
    if (present != 0) continue;
    HANSA_TRY(const auto deleted, view.tombstone(name, child.digest));
    if (!deleted || !deleted->record.manifest.upstream.empty()) continue;
    HANSA_TRY(const std::uint64_t age, view.age(deleted->record.deleted_at(deleted->mod)));
    if (!deleted->record.swept && age >= catalog::sweep_age) continue;
    return make_error(ErrorCode::missing_reference, Subject::manifest,
                      "the index lists " + child.digest.text() +
                          (deleted->record.swept ? ", which garbage collection has removed"
                                                 : ", which has just been deleted") +
                          " from repository " + name.text() + "; push the whole image again")
        .with_details({{"digest", child.digest.text()}});
  }
  return {};
}

}  // namespace

io::Task<Result<registry::Amendment>> DeletedChildren::before_push(registry::ManifestWrite write) {
  if (write.manifest->children.empty() || write.is_restore || write.preview) co_return registry::Amendment();
  co_return registry::Amendment([write = std::move(write)](const catalog::Planning& planning, catalog::Plan&) {
    return require_no_deleted_child(planning.view, write);
  });
}

io::Task<Result<registry::Amendment>> DeletedChildren::before_deletion(registry::ManifestDeletion) {
  co_return registry::Amendment();
}

}  // namespace hansa::images
