// PeerManifestLookup implements both sides of the peer verb manifest.find.
//
// A node that cannot reach the metadata store asks its peers to resolve a manifest before it falls back to its own
// stale view (P6, H10). A peer answers only after passing a barrier, so its answer is current.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive this object.
#pragma once

#include <atomic>
#include <limits>
#include <optional>

#include "base/io/peer_network.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "registry/consistent_reader.h"

namespace hansa::registry {

class PeerManifestLookup {
 public:
  PeerManifestLookup(catalog::Catalog& catalog, ConsistentReader& reader, io::PeerNetwork& peers,
                     const cluster::Membership& members)
      : catalog_(catalog), reader_(reader), peers_(peers), members_(members) {}

  // Asks some_peers() in parallel and returns the first answer. Returns nullopt if no peer can answer, and fails with
  // ErrorCode::not_found if a peer reports that the manifest does not exist.
  io::Task<Result<std::optional<catalog::ManifestState>>> find(oci::RepositoryName repository,
                                                               oci::Reference reference);

  // Registers the handler of manifest.find.
  void serve(cluster::PeerDispatch& dispatch);

 private:
  io::Task<Result<io::PeerResponse>> on_find(io::PeerRequest request);

  catalog::Catalog& catalog_;
  ConsistentReader& reader_;
  io::PeerNetwork& peers_;
  const cluster::Membership& members_;
  // The boot time, in nanoseconds, of the last lookup that no peer could answer.
  std::atomic<std::int64_t> last_failure_ = std::numeric_limits<std::int64_t>::min() / 2;
};

}  // namespace hansa::registry
