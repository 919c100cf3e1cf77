// BlobService serves the requests for existing blobs. The methods implement Registry::head_blob(), get_blob(),
// delete_blob(), mount_blob() and adopt_blob(), which are documented in registry.h. Uploads are in upload/.
//
// Thread safety: all methods may be called concurrently. The dependencies must outlive the service.
#pragma once

#include "cluster/routing/redirect_selector.h"
#include "io/random.h"
#include "registry/blob_opener.h"
#include "registry/committer.h"
#include "registry/consistent_reader.h"
#include "registry/deleter.h"
#include "registry/lookup_cache.h"

namespace hansa::registry {

class BlobService {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    blob::BlobStore& blobs;
    ConsistentReader& reader;
    BlobOpener& opener;
    Committer& committer;
    Deleter& deleter;
    cluster::RedirectSelector* redirects;  // Null on a single node.
    io::Random& random;
    Logger& log;
  };
  // `secret` is the key that signs redirect tickets.
  BlobService(Dependencies deps, std::string secret)
      : deps_(deps), secret_(std::move(secret)), lookups_(deps.catalog.changes()) {}

  io::Task<Result<BlobHead>> head(auth::Access who, oci::RepositoryName repository, oci::Digest digest);
  io::Task<Result<BlobContent>> get(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    BlobPull pull);
  io::Task<Result<void>> remove(auth::Access who, oci::RepositoryName repository, oci::Digest digest);
  io::Task<Result<bool>> mount(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                               std::optional<oci::RepositoryName> from);
  io::Task<Result<void>> adopt(auth::Access who, oci::RepositoryName repository, oci::Digest digest, std::string file);

 private:
  bool clustered() const { return deps_.redirects != nullptr; }
  using Candidate = cluster::RedirectSelector::Candidate;
  // Returns the peer to which the client should be redirected, or nullopt if this node should send the blob.
  Result<std::optional<Candidate>> choose_peer(catalog::Snapshot& snapshot, const oci::Digest& digest,
                                               std::uint64_t size, const BlobPull& pull);

  const Dependencies deps_;
  const std::string secret_;
  // Used only on a single node. A cluster member needs a snapshot anyway, to find out which nodes have a replica.
  LookupCache<oci::Reference, catalog::BlobState> lookups_;
};

}  // namespace hansa::registry
