// Committer commits catalog changes that refer to a newly stored blob or manifest.
//
// Such a commit needs a receipt, which proves that a disk stores the data, for each replica that the cluster layout
// requires (P1). Receipts expire as the GC clock advances (H1), so the committer renews them and retries if necessary.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the committer.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "blob/store.h"
#include "catalog/catalog.h"
#include "cluster/replication/quorum_writer.h"

namespace hansa::registry {

// A blob that is durable on the local disk.
struct StoredBlob {
  oci::Digest digest;
  std::uint64_t size = 0;
  blob::DurabilityReceipt local_receipt;
  // From a peer that received the upload by relay.
  std::optional<catalog::ReplicaReceipt> relay_receipt = std::nullopt;
};

class Committer {
 public:
  // Builds the planner for one commit attempt from the receipts of that attempt.
  using PlannerFactory = std::function<catalog::Planner(const std::vector<catalog::ReplicaReceipt>&)>;

  // `writer` is null on a single node.
  Committer(catalog::Catalog& catalog, blob::BlobStore& blobs, cluster::QuorumWriter* writer)
      : catalog_(catalog), blobs_(blobs), writer_(writer) {}

  // Replicates the blob and submits the plan. Fails with ErrorCode::unavailable if the receipts expire repeatedly or if
  // the blob is garbage-collected before the commit.
  io::Task<Result<void>> commit(StoredBlob stored, PlannerFactory make_planner, catalog::Weight weight);

  // Commits a link from the repository to the blob. Fails like commit().
  io::Task<Result<void>> link(oci::RepositoryName repository, StoredBlob stored);

 private:
  io::Task<Result<std::vector<catalog::ReplicaReceipt>>> collect_receipts(StoredBlob stored);

  catalog::Catalog& catalog_;
  blob::BlobStore& blobs_;
  cluster::QuorumWriter* const writer_;
};

}  // namespace hansa::registry
