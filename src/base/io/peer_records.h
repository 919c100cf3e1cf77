// PeerRecords is the one table from which a node decides which peers to avoid, by the rule of peer_rule.h. On a member
// it has the members, including this node. On a cache node it has the store nodes and the nodes of the site, by URL.
//
// Thread safety: all methods are thread-safe and cheap.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "base/io/peer_network.h"
#include "base/io/peer_rule.h"
#include "base/io/stretch.h"
#include "base/mutex.h"

namespace hansa::io {

// The names of the causes (PeerCauseKind::name) for which a node avoids peers, by the id or the URL of the peer.
using Avoidances = std::map<std::string, std::vector<std::string>>;
inline constexpr std::size_t max_reported_avoidances = 8;  // The peers that one heartbeat names.

class PeerRecords {
 public:
  using Map = std::map<NodeId, PeerRecord>;

  PeerRecord of(const NodeId& id) const;  // Returns an empty record for an unknown peer.
  Map all() const;
  std::optional<PeerState> state_of(const NodeId& id) const;
  PeerUse use_of(const NodeId& id, PeerWork work, MonotonicTime now) const;
  bool avoids(const NodeId& id) const { return use_of(id, PeerWork::any, {}) != PeerUse::freely; }
  bool is_working(const NodeId& id) const;
  // Returns true if this node is slow. Some other member then responds and is not.
  bool is_self_slow() const;
  // Returns the deadline of a call that waits for fsyncs of the member, and that gets `base` on a fast disk.
  Duration with_syncs(const NodeId& id, Duration base) const;
  // Returns up to `limit` avoided peers other than this node. Those with a penalty come first, since no other node
  // knows of it.
  Avoidances avoidances(MonotonicTime now, std::size_t limit = SIZE_MAX) const;

  void set_state(const NodeId& id, PeerState state);
  // Adds a cause to the peer's penalty, which then lasts at least for `time`.
  void penalise(const NodeId& id, PeerCause cause, MonotonicTime now, Duration time);
  // Replaces what the members that have a record report about themselves. It ignores the other fields of `reports`.
  void set_reports(NodeId self, Map reports);
  void forget(const NodeId& id);

 private:
  const PeerRecord& find(const NodeId& id) const HANSA_REQUIRES(mutex_);

  const PeerRecord unknown_ = {};
  mutable Mutex mutex_;
  NodeId self_ HANSA_GUARDED_BY(mutex_);
  Map records_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::io
