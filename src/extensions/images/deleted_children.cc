#include "extensions/images/deleted_children.h"

#include <string>
#include <utility>

#include "catalog/query/push_parts.h"

namespace hansa::images {
namespace {

// Returns the reason to refuse an index that lists the absent `child`, or an empty string.
Result<std::string> loss_of_child(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& child) {
  HANSA_TRY(const auto deleted, view.tombstone(name, child));
  if (deleted) {
    if (deleted->record.swept) return std::string("garbage collection has removed");
    HANSA_TRY(const std::uint64_t age, view.age(deleted->record.deleted_at(deleted->mod)));
    if (age < catalog::sweep_age) return std::string("has just been deleted");
  }
  HANSA_TRY(const bool lost, catalog::running_push_may_have_lost(view, name, child));
  return std::string(lost ? "is absent and may have been removed during the push" : "");
}

// The push compares the repository's delete guard, so no child can go between this check and the commit.
Result<void> require_no_deleted_child(catalog::Snapshot& view, const registry::ManifestWrite& write) {
  const oci::RepositoryName& name = write.repository;
  HANSA_TRY(const catalog::Revision stored, view.mod_of(catalog::keys::manifest(name, write.digest)));
  if (stored != 0) return {};
  for (const oci::Descriptor& child : write.manifest->children) {
    HANSA_TRY(const catalog::Revision present, view.mod_of(catalog::keys::manifest(name, child.digest)));
    if (present != 0) continue;
    HANSA_TRY(const std::string loss, loss_of_child(view, name, child.digest));
    if (loss.empty()) continue;
    return make_error(ErrorCode::missing_reference, Subject::manifest,
                      "the index lists " + child.digest.text() + ", which " + loss + " from repository " + name.text() +
                          "; push the whole image again")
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
