// MemberChains connects the members of a disk cluster to distribution chains (docs/design/chains.md). Backfills and
// extra copies of one blob form the same chains, whose tracker is a member that has a replica. It answers the peer verb
// blob.chain, and never starts a fetch for another member (T9).
//
// Thread safety: call run() and add_copies() during the start. The other methods may be called from any executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "cluster/peer_dispatch.h"
#include "cluster/replication/peer_selector.h"
#include "store/blob/chain/chain_origin.h"

namespace hansa::cluster {

class MemberChains {
 public:
  MemberChains(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector)
      : ports_(ports), options_(options), selector_(selector) {}

  void serve(PeerDispatch& dispatch);
  void run(io::TaskScope& scope) { chains_.run(scope); }
  // Also offers the blobs in `copies`, which must outlive the requests of peers.
  void add_copies(blob::FetchStore& copies) { copies_ = &copies; }

  // Both members are optional, and must be usable until the scope is closed.
  struct Hooks {
    std::atomic<std::uint64_t>* received = nullptr;    // Counts the bytes that come from the chain.
    std::function<bool()> prefers_replicas = nullptr;  // See chain::Group::prefers_origin().
  };
  // Returns an origin that reads a large blob from a chain, and a small one from `replicas`. It sets options.group.
  std::unique_ptr<blob::BlobOrigin> wrap(chain::ChainOrigin::Options options,
                                         std::unique_ptr<blob::BlobOrigin> replicas, Hooks hooks);
  std::shared_ptr<chain::DownloadWindow> new_window(std::uint64_t size) { return chains_.new_window(size); }

  // Return how many transfers this member has begun to send from a whole copy, and from a fetch in progress.
  std::uint64_t served_whole() const { return served_whole_; }
  std::uint64_t served_partial() const { return served_partial_; }

 private:
  class Group;
  io::Task<Result<io::PeerResponse>> answer(io::NodeId from, io::PeerRequest call);
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_copy(oci::Digest digest);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  PeerSelector& selector_;
  chain::Chains chains_{ports_.clock, ports_.log, ports_.catalog.peer_records()};
  std::atomic<blob::FetchStore*> copies_ = nullptr;
  ResourceBudget serves_{"serving chains of blobs to peers", options_.max_serves};
  std::atomic<std::uint64_t> served_whole_ = 0;
  std::atomic<std::uint64_t> served_partial_ = 0;
};

}  // namespace hansa::cluster
