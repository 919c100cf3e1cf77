#include "registry/plane/blob_plane.h"

#include <utility>

namespace hansa::registry {

io::Task<Result<std::optional<PlaneRedirect>>> BlobPlane::redirect(catalog::Snapshot, BlobRead, const BlobPull&) {
  co_return std::optional<PlaneRedirect>();
}

io::Task<Result<void>> BlobPlane::check_space(std::uint64_t) {
  co_return {};
}

io::Task<Result<void>> BlobPlane::link(oci::RepositoryName repository, StoredBlob stored, std::string upstream,
                                       AllowedBy allowed) {
  PlannerFactory make_planner = [repository = std::move(repository), upstream = std::move(upstream), allowed,
                                 digest = stored.digest,
                                 size = stored.size](const Durability& durability) -> catalog::Planner {
    catalog::LinkUpload upload{.repository = repository,
                               .digest = digest,
                               .size = size,
                               .receipts = durability.receipts,
                               .object = durability.object,
                               .upstream = upstream};
    return fenced(
        [upload = std::move(upload)](const catalog::Planning& planning) { return plan_link(planning, upload); },
        repository, allowed);
  };
  // A speculation would guess that the namespace has no open marker.
  const auto weight = allowed == AllowedBy::name_space ? catalog::Weight::light : catalog::Weight::predictable;
  return commit(std::move(stored), std::move(make_planner), weight);
}

}  // namespace hansa::registry
