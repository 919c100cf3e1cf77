// SessionHandover moves the upload sessions of a draining node to other members, so that their clients can continue
// after the node has left. See docs/design/replication.md.
//
// The owner brings the session's relayed replica up to date and calls upload.adopt on the peer that has it. The peer
// opens the session in the next term, and the owner then discards its own copy. A session moves only between two
// requests, and a request that arrives meanwhile waits. Unlike after a takeover (session_search.h), the client's offset
// is therefore still valid.
//
// If the peer does not answer, it may have opened the session. The owner then serves no request for it until the peer
// has answered a repeated call or is unresponsive, because two owners would each receive a part of the client's bytes.
//
// Thread safety: methods may be called concurrently, but only one task may call move_all(). The dependencies must
// outlive this object.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/mutex.h"
#include "registry/upload/session_search.h"

namespace hansa::registry {

class SessionHandover {
 public:
  struct Dependencies {
    io::PeerNetwork& peers;
    const cluster::Membership& members;
    const cluster::HeartbeatMonitor& heartbeats;
    cluster::Relays& relays;
    blob::BlobStore& blobs;
    UploadSessions& sessions;
    SessionSearch& search;
    Logger& log;
  };
  explicit SessionHandover(Dependencies deps) : deps_(deps) {}

  // Waits until the session is not moving, and prevents it from moving for as long as the result exists. Fails with
  // ErrorCode::unavailable while it is unknown whether a peer has adopted the session.
  io::Task<Result<std::shared_ptr<const void>>> pin(std::string id);

  // Moves a session that was just opened if this node is draining, has left or is full. After a refusal the session
  // stays here. If the peer does not answer, the session is discarded and this fails with ErrorCode::unavailable.
  io::Task<Result<void>> place_new(std::string id);

  // Returns true if this node has published that its disk takes no new replicas.
  bool is_full() const;

  // Moves every session that no request is using, and returns the ids of the sessions that remain.
  io::Task<std::set<std::string>> move_all();

  // Handles the peer verb upload.adopt.
  io::Task<Result<io::PeerResponse>> on_adopt(io::PeerRequest request);

 private:
  enum class Outcome { moved, busy, failed };
  // Each attempt may send all bytes of the upload, so move_all() tries a session less often after each failure.
  struct Backoff {
    std::size_t failures = 0;
    std::size_t skip = 0;  // The calls of move_all() until the next attempt.
  };

  bool is_active() const;
  io::Task<Outcome> try_move(std::string id);
  io::Task<Result<void>> transfer(UploadSession& session);
  // Asks `peer` to adopt the session, and discards it here if the peer has. Otherwise the session is either this node's
  // again or stays in unanswered_. `repeated` tells that an earlier call was not answered.
  io::Task<Result<void>> ask_to_adopt(UploadSession& session, io::NodeId peer, bool repeated);
  io::Task<void> give_up(UploadSession& session);
  // Returns the peer that may have adopted a session which is still open here.
  std::optional<io::NodeId> unanswered_peer(const std::string& id);

  const Dependencies deps_;
  std::map<std::string, Backoff> backoffs_;  // By session id. Only move_all() uses it.
  Mutex mutex_;
  std::map<std::string, std::size_t> pins_ HANSA_GUARDED_BY(mutex_);  // The number of requests, by session id.
  std::set<std::string> moving_ HANSA_GUARDED_BY(mutex_);
  std::map<std::string, io::NodeId> unanswered_ HANSA_GUARDED_BY(mutex_);  // The peer, by session id.
};

}  // namespace hansa::registry
