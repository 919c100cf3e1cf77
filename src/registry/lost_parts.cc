#include "registry/lost_parts.h"

#include <ranges>
#include <set>
#include <vector>

#include "base/io/wait.h"
#include "catalog/mode.h"
#include "catalog/query/repository_kind.h"

namespace hansa::registry {
namespace {

Result<std::set<oci::Digest>> parts_of_image(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                             const oci::Digest& root, ImageParts wanted) {
  std::set<oci::Digest> parts;
  std::vector<oci::Digest> manifests{root};
  for (std::size_t i = 0; i < manifests.size() && std::max(i, parts.size()) < max_examined_parts; ++i) {
    const oci::Digest digest = manifests[i];
    HANSA_TRY(const auto stored, view.manifest(repository, digest));
    if (!stored || (wanted == ImageParts::all && !parts.insert(digest).second)) continue;
    HANSA_TRY(const auto references, view.references(repository, digest));
    if (!references) continue;
    parts.insert(references->blobs.begin(), references->blobs.end());
    if (wanted == ImageParts::own_blobs || manifests.size() >= max_examined_parts) continue;
    manifests.insert(manifests.end(), references->children.begin(), references->children.end());
  }
  return parts;
}

io::Task<Result<std::optional<oci::Digest>>> examine_image(catalog::Catalog& catalog, BlobPlane& plane,
                                                           const oci::RepositoryName& repository, oci::Digest manifest,
                                                           ImageParts wanted) {
  const std::optional<oci::Digest> none;
  HANSA_CO_TRY(const catalog::Mode mode, catalog.mode().current());
  if (!catalog::modes::writable.contains(mode)) co_return none;
  const auto list = [&](catalog::Snapshot& view) -> Result<std::set<oci::Digest>> {
    HANSA_TRY(const bool is_cache, catalog::is_cache(view, repository));
    if (is_cache) return std::set<oci::Digest>();
    return parts_of_image(view, repository, manifest, wanted);
  };
  HANSA_CO_TRY(const auto parts, co_await catalog.read(catalog::Freshness::local, io::Pool::metadata, list));
  io::TaskContext& context = co_await io::current_context();
  for (const oci::Digest& part : parts | std::views::take(max_examined_parts)) {
    if (context.cancelled()) break;
    HANSA_CO_TRY(const bool lost, co_await plane.is_lost(repository, part));
    if (lost) co_return std::optional(part);
  }
  co_return none;
}

}  // namespace

io::Task<std::optional<oci::Digest>> find_lost_part(catalog::Catalog& catalog, BlobPlane& plane,
                                                    const oci::RepositoryName& repository, oci::Digest manifest,
                                                    ImageParts wanted) {
  // This lookup is all that the push of a new image costs.
  const auto stored = catalog.read(&catalog::Snapshot::manifest, repository, manifest);
  if (!stored || !*stored) co_return std::nullopt;
  const auto lost =
      co_await io::with_deadline(max_examination_time, examine_image(catalog, plane, repository, manifest, wanted));
  co_return lost ? *lost : std::nullopt;
}

}  // namespace hansa::registry
