// BlobReplication owns and wires the components that move blob data between the members of a cluster:
//
//   QuorumWriter     stores a pushed blob on a write quorum before the push commits
//   BlobFetcher      fetches a blob that this node lacks from a peer
//   MemberChains     lets the members that fetch one large blob read it from each other
//   PeerBlobServer   answers the blob requests of peers
//   SmallBlobClient  transfers small blobs in batches, which SmallBlobServer answers
//
// See docs/design/replication.md.
//
// Thread safety: may be used from the thread of any executor. The ports must outlive this object, and this object must
// outlive all calls to it and the handlers that serve() registers.
#pragma once

#include <string>

#include "base/io/scope.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/blob_fetcher.h"
#include "cluster/replication/member_chains.h"
#include "cluster/replication/peer_blob_server.h"
#include "cluster/replication/peer_selector.h"
#include "cluster/replication/quorum_writer.h"
#include "cluster/replication/replication_options.h"
#include "cluster/replication/small_blobs.h"
#include "cluster/replication/staging_registry.h"

namespace hansa::cluster {

class BlobReplication {
 public:
  using Ports = ReplicationPorts;

  explicit BlobReplication(Ports ports, ReplicationOptions options = {})
      : selector_(ports),
        small_blobs_(ports),
        writer_(ports, options, selector_, small_blobs_),
        chains_(ports, options, selector_),
        fetcher_(ports, options, selector_, chains_, small_blobs_, staging_),
        server_(ports, options, staging_),
        small_blob_server_(ports, options) {}

  // Registers the handlers of the peer verbs that begin with "blob.".
  void serve(PeerDispatch& dispatch) {
    server_.serve(dispatch);
    chains_.serve(dispatch);
    small_blob_server_.serve(dispatch);
  }

  // Sets the scope in which fetches run. Call it before the first fetch. Closing the scope cancels the fetches.
  void run(io::TaskScope& scope) {
    chains_.run(scope);
    fetcher_.run(scope);
  }

  PeerSelector& selector() { return selector_; }
  QuorumWriter& writer() { return writer_; }
  BlobFetcher& fetcher() { return fetcher_; }
  MemberChains& chains() { return chains_; }

  // Returns true while a fetch or a peer's blob.put writes the staged file `id`. Cleanup must not discard that file.
  bool is_staging(const std::string& id) const { return staging_.contains(id); }

 private:
  PeerSelector selector_;
  StagingRegistry staging_;
  SmallBlobClient small_blobs_;
  QuorumWriter writer_;
  MemberChains chains_;
  BlobFetcher fetcher_;
  PeerBlobServer server_;
  SmallBlobServer small_blob_server_;
};

}  // namespace hansa::cluster
