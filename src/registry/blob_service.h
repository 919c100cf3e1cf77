// BlobService serves the requests for existing blobs. The methods implement Registry::head_blob(), get_blob(),
// delete_blob(), mount_blob() and adopt_blob(), which are documented in registry.h. Uploads are in upload/.
//
// Thread safety: all methods may be called concurrently. The dependencies must outlive the service.
#pragma once

#include "base/io/random.h"
#include "base/key_ring.h"
#include "catalog/running_pushes.h"
#include "registry/consistent_reader.h"
#include "registry/deleter.h"
#include "registry/hooks.h"
#include "registry/lookup_cache.h"
#include "registry/plane/blob_plane.h"

namespace hansa::registry {

class BlobService {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    BlobPlane& plane;
    ConsistentReader& reader;
    Deleter& deleter;
    catalog::RunningPushes& pushes;
    io::Random& random;
    Logger& log;
    const Hooks* hooks = nullptr;
    std::uint64_t ticks_per_lease = catalog::renew_age;  // See RegistryOptions.
  };
  // `secret` is the key that signs redirect tickets.
  BlobService(Dependencies deps, KeyRing secret)
      : deps_(deps), traits_(deps.plane.traits()), secret_(std::move(secret)), lookups_(deps.catalog.changes()) {}

  io::Task<Result<BlobHead>> head(auth::Access who, oci::RepositoryName repository, oci::Digest digest);
  io::Task<Result<BlobContent>> get(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    BlobPull pull);
  io::Task<Result<void>> remove(auth::Access who, oci::RepositoryName repository, oci::Digest digest);
  io::Task<Result<bool>> mount(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                               std::optional<oci::RepositoryName> from);
  io::Task<Result<void>> adopt(auth::Access who, oci::RepositoryName repository, oci::Digest digest, std::string file);

 private:
  PullHook* pull_hook(const oci::RepositoryName& repository, const catalog::BlobState& blob) const;  // May be null.
  io::Task<Result<void>> check_pull(PullHook& hook, ManifestRead read, const catalog::BlobState& blob);
  // A plane that redirects needs a snapshot anyway, and a remote metadata store needs the fallback to a stale view.
  bool caches_lookups() const { return !traits_.redirects && !deps_.reader.is_remote(); }
  // Barriers may be slow there, and the plane answers from the view.
  bool is_on_bucket() const { return deps_.reader.is_remote() && traits_.availability_is_cheap; }
  // Mounts the blob from the first of `sources` that `who` may read and that still has it.
  io::Task<Result<bool>> mount_from(const auth::Access& who, const oci::RepositoryName& repository,
                                    const oci::Digest& digest, std::vector<oci::RepositoryName> sources);
  BlobRedirect to_client(PlaneRedirect redirect, const oci::RepositoryName& repository, const oci::Digest& digest,
                         const BlobPull& pull) const;

  const Dependencies deps_;
  const PlaneTraits traits_;
  const KeyRing secret_;
  LookupCache<oci::Reference, catalog::BlobState> lookups_;
};

}  // namespace hansa::registry
