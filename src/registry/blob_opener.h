// BlobOpener opens the data of a blob, from the local disk or, in a cluster, from a peer. It does not consult the
// catalog and checks no permissions.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the opener.
#pragma once

#include <memory>

#include "blob/store.h"
#include "cluster/replication/blob_fetcher.h"
#include "registry/registry.h"

namespace hansa::registry {

class BlobOpener {
 public:
  using LocalReplica = cluster::BlobFetcher::LocalReplica;

  // `fetcher` is null on a single node.
  BlobOpener(blob::BlobStore& blobs, cluster::BlobFetcher* fetcher) : blobs_(blobs), fetcher_(fetcher) {}

  // Opens the blob. If it is missing locally, a cluster member first fetches it from a peer.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest,
                                                           LocalReplica local = LocalReplica::usable);

  // Opens a blob for a client that wants `length` bytes from `offset`, and verifies the start of that range. `size` is
  // the blob's size according to the catalog. A cluster member that finds its replica damaged retries once with a
  // peer's.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_verified(oci::Digest digest, std::uint64_t size,
                                                                    std::uint64_t offset, std::uint64_t length);

  // Returns true if the local disk or a peer has the blob's data (ADR 6).
  io::Task<Result<bool>> is_available(oci::Digest digest);

 private:
  blob::BlobStore& blobs_;
  cluster::BlobFetcher* const fetcher_;
};

}  // namespace hansa::registry
