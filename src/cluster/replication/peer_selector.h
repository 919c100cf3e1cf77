// PeerSelector ranks the other members as targets for new replicas and as sources of fetches.
//
// Live members come first, and among them the least loaded. Ties are broken at random. A member whose liveness lease
// has expired comes last but is still tried, because the metadata store may be down rather than the member.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/mutex.h"
#include "cluster/replication/replication_options.h"

namespace hansa::cluster {

class PeerSelector {
 public:
  // Adds one to the load of a peer for as long as it exists.
  class ActiveSend {
   public:
    ActiveSend(PeerSelector& selector, io::NodeId peer);
    ~ActiveSend();
    ActiveSend(const ActiveSend&) = delete;
    ActiveSend& operator=(const ActiveSend&) = delete;

   private:
    PeerSelector& selector_;
    const io::NodeId peer_;
  };

  PeerSelector(const ReplicationPorts& ports, const ReplicationOptions& options)
      : ports_(ports), slow_peer_penalty_(options.slow_peer_penalty) {}

  // Returns the active members of the layout, best first. Only their receipts count towards a quorum. Members that were
  // slow recently or that are backfilling rank behind the other live members.
  std::vector<MemberState> write_targets() { return ranked_peers(Purpose::write); }
  // Returns all other members, best first.
  std::vector<MemberState> fetch_sources() { return ranked_peers(Purpose::fetch); }

  // Treats the peer as slow for the next slow_peer_penalty.
  void note_slow(const io::NodeId& id);
  bool is_slow(const io::NodeId& id) const;

 private:
  enum class Purpose : std::uint8_t { write, fetch };
  std::vector<MemberState> ranked_peers(Purpose purpose);

  const ReplicationPorts ports_;
  const io::Duration slow_peer_penalty_;
  mutable Mutex mutex_;
  std::map<io::NodeId, std::size_t> active_sends_ HANSA_GUARDED_BY(mutex_);
  std::map<io::NodeId, io::MonotonicTime> slow_until_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
