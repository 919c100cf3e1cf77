// SessionSearch determines which node owns an upload session, and takes the session over if that is this node (P9).
// See docs/design/replication.md.
//
// A session stays with the node that opened it for as long as that node responds. If the node fails, or restarts and no
// longer has the session in memory, every member is asked for its claim. A claim is an open session, a relayed replica
// (cluster/replication/relay.h) or a staged file from before a restart. The MAC in the session id covers the repository
// and the user, so no other user can take over the data.
//
// Claims are ranked by these criteria, in order:
//   1. The highest term. The term is sent with the relayed bytes. It increases at each takeover, unless the opening
//      node resumes its first term and all claims have the same size.
//   2. An open session, because it has every byte that was acknowledged to the client in this term.
//   3. The most bytes.
//   4. The node that opened the session.
//
// The winner continues with its bytes in the next term, so a former owner that returns loses any later search. If the
// former owner has not noticed the takeover, its relay is rejected and it discards its data (UploadSessions::yield_to).
// An owner that may have been partitioned checks the peers' terms: before it continues without a working relay, and
// before it reports a digest mismatch.
//
// Replicas may differ in length. The final digest check prevents a wrong blob, but a client that continues without a
// Content-Range could spoil its upload. Such a body is therefore rejected (416, with the actual Range) until the client
// has requested the status, unless the opening node wins and all claims have the same size.
//
// Thread safety: all methods may be called concurrently. The dependencies must outlive this object.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/membership/membership.h"
#include "cluster/replication/relay.h"
#include "registry/upload/sessions.h"

namespace hansa::registry {

inline constexpr io::Duration search_timeout = std::chrono::seconds(1);
// A peer that answers heartbeats gets more time, because its disk may be busy.
inline constexpr io::Duration busy_search_timeout = std::chrono::seconds(4);
// How long a search waits for peers that have announced a shutdown. A restarting node is back within moments.
inline constexpr io::Duration peer_restart_timeout = std::chrono::seconds(3);
inline constexpr std::size_t max_hints = 10'000;  // Remembered owners of sessions. See SessionSearch::hint().

// Describes the data that one node has for a session.
struct SessionClaim {
  io::NodeId node;
  std::uint64_t term = 0;
  bool open = false;
  std::uint64_t received = 0;  // In bytes.
};

struct SessionChoice {
  SessionClaim best;
  std::uint64_t next_term = 0;
  bool offset_unconfirmed = false;  // The client must learn the current offset before it continues.
};

// Ranks the claims as described above. Returns nullopt if there are none.
std::optional<SessionChoice> choose_owner(const std::vector<SessionClaim>& claims, const io::NodeId& opened_by);

class SessionSearch {
 public:
  struct Dependencies {
    io::PeerNetwork& peers;
    const cluster::Membership& members;
    const cluster::HeartbeatMonitor& heartbeats;
    cluster::Relays& relays;
    blob::BlobStore& blobs;
    UploadSessions& sessions;
    std::function<io::BootTime()> boot_time;
    Logger& log;
  };
  explicit SessionSearch(Dependencies deps) : deps_(deps) {}

  struct Query {
    oci::RepositoryName repository;
    std::string user;
    std::string id;
    io::NodeId opened_by;
  };
  // Returns the session's owner. If that is this node, the session is open afterwards. Fails with
  // ErrorCode::unavailable if a peer answers heartbeats but not the search. If no node has a claim, fails with
  // ErrorCode::not_found, or with ErrorCode::unavailable if an unreachable peer still has a liveness lease.
  io::Task<Result<io::NodeId>> find(Query query);
  // Returns the highest term among the peers that respond, or 0 if they have no claim.
  io::Task<std::uint64_t> highest_term(Query query);
  // Handles the peer verb upload.find.
  io::Task<Result<io::PeerResponse>> on_find(io::PeerRequest request);

  // Returns the last known owner of a session that has moved, or nullopt. Hints only serve to avoid searches.
  std::optional<io::NodeId> hint(const std::string& id) const;
  void set_hint(const std::string& id, io::NodeId at);
  void clear_hint(const std::string& id);

 private:
  struct PeerClaims;
  io::Task<Result<io::NodeId>> find_once(Query query, bool* peer_restarting);
  io::Task<PeerClaims> collect_claims(Query query, bool only_live);
  io::Task<std::optional<SessionClaim>> local_claim(std::string id);
  io::Task<void> ask_peer(cluster::MemberState member, std::string arguments, PeerClaims* replies);
  io::Task<Result<void>> take_over(Query query, SessionChoice choice);
  io::Task<Result<void>> take_over_exclusively(Query query, SessionChoice choice);

  const Dependencies deps_;
  mutable Mutex mutex_;
  std::map<std::string, io::NodeId> hints_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> takeovers_in_progress_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::registry
