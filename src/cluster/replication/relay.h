// A relay forwards an upload to one peer while the bytes arrive from the client. The peer hashes and writes them
// independently. At the end it syncs them and returns a receipt, so a push takes the time of one transfer rather than
// two. See docs/design/replication.md.
//
//   auto relay = relays.begin(upload);                // Null if no second replica is needed or possible.
//   relay->resume(scope, staged.size(), min_size);    // At the start of each request with a body.
//   co_await relay->write(bytes);                     // After the bytes are written to the local disk.
//   relay->settle();                                  // At the end of the body.
//   co_await scope.join();                            // The peer now has the body, or the relay has failed.
//   auto receipt = co_await relay->finish(digest, size);
//
// A relay is only an optimization. If the peer is slow, stops or refuses, the relay fails and the upload continues. A
// relay that starts in the middle of an upload first sends the earlier bytes from the staged file. If an upload was not
// relayed, QuorumWriter::replicate() copies it at the end, which is cheaper for short bodies.
//
// The peer stages the bytes under the id of the upload session and keeps them if the sender fails, so that it can take
// the session over (see registry/upload/session_search.h). Each takeover increases the session's term. A node rejects
// bytes of an older term with ErrorCode::conflict, from which the sender learns that it no longer owns the session.
//
// Thread safety: a Relay is used by one request at a time, on that request's executor. Relays may be used from any
// thread. It must outlive its Relay objects, and its ports must outlive it.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "base/io/random.h"
#include "base/io/scope.h"
#include "base/io/wakeup.h"
#include "base/log.h"
#include "base/mutex.h"
#include "catalog/records/records.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/peer_dispatch.h"
#include "cluster/replication/blob_replication.h"
#include "cluster/replication/pipe.h"
#include "store/blob/store.h"

namespace hansa::cluster {

// A blob that is uploaded in one request is relayed only if it has at least this many bytes.
inline constexpr std::size_t min_relay_size = 256 * 1024;

struct RelayOptions {
  // Options of the sender.
  std::size_t buffer = 2 * 1024 * 1024;  // Bytes per upload that are buffered for the peer.
  std::size_t max_relays = 256;          // Request bodies that are relayed concurrently.
  // The upload moves to another peer if the client has waited for slow_after in total and the peer accepts less than
  // slow_rate bytes per second, unless the peer already has more than max_abandoned_bytes.
  io::Duration slow_after = std::chrono::seconds(10);
  std::uint64_t slow_rate = 2 * 1024 * 1024;
  std::uint64_t max_abandoned_bytes = 128 * 1024 * 1024;
  // The deadline of a request without a body.
  io::Duration request_timeout = std::chrono::seconds(2);
  // The time allowed for the peer's fsync. The same time is added for each GiB of the blob.
  io::Duration sync_timeout = std::chrono::seconds(10);
  // An upload that starts within this time after the previous one goes to the same peer.
  io::Duration target_affinity = std::chrono::seconds(10);

  // Options of the receiver.
  std::size_t max_received = 1024;  // Uploads of peers that are staged on this node.
  // A request fails if its body delivers no byte for this long.
  io::Duration body_timeout = std::chrono::minutes(10);
  // An upload without a request for this long is discarded.
  io::Duration idle_timeout = std::chrono::minutes(10);
  // How long take_over() waits for a running request of the sender to stop.
  io::Duration take_over_timeout = std::chrono::seconds(2);
};

// Identifies a relayed upload to the sender and the receiver.
struct RelayedUpload {
  std::string id;  // The id of the upload session.
  oci::Algorithm algorithm = oci::Algorithm::sha256;
  // Increases each time another member takes the session over.
  std::uint64_t term = 0;
  // The client knows the session id and can resume, so the peer keeps the bytes of an interrupted body.
  bool keep = false;
};

class Relays;

// The sender's side of one relayed upload.
class Relay {
 public:
  Relay(Relays& relays, io::NodeId to, RelayedUpload upload);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  // Starts a request whose body continues the upload at `offset`. Unless the peer already has all earlier bytes of a
  // non-empty upload, a body shorter than `min_size` is not relayed. The call to the peer runs in `scope`, which the
  // caller must join after settle().
  void resume(io::TaskScope& scope, std::uint64_t offset, std::size_t min_size);
  // Passes the next bytes of the body to the peer. Waits while the buffer is full.
  io::Task<void> write(ConstBytes bytes);
  void settle();  // Ends the body of the current request.
  // Starts sending those of the `size` staged bytes that the peer lacks. The caller must join `scope`.
  void catch_up(io::TaskScope& scope, std::uint64_t size);
  // Checks that the peer still accepts this upload from this node, and updates good() and superseded().
  io::Task<void> check();

  // Completes the blob on the peer and returns its receipt. This ends the relay. Fails with ErrorCode::unavailable if
  // the relay has failed or the peer does not have exactly `size` bytes, and otherwise with the error of the peer call.
  io::Task<Result<catalog::ReplicaReceipt>> finish(oci::Digest digest, std::uint64_t size);
  // Ends the relay and lets the peer discard the bytes.
  io::Task<void> drop();

  bool good() const { return !failed_; }               // Returns true if the relay can still be continued or finished.
  bool superseded() const { return superseded_; }      // Returns true if another member has taken the session over.
  std::uint64_t has() const { return acknowledged_; }  // Returns the number of bytes that the peer has acknowledged.
  const io::NodeId& to() const { return to_; }

 private:
  io::Task<void> send_body(std::shared_ptr<Feed> feed);
  void start();
  void end_request();
  bool delays_client() const;
  void handle_response(const Result<io::PeerResponse>& response);
  void fail(const Error& error);
  std::string arguments(std::uint64_t offset) const;

  Relays& relays_;
  const io::NodeId to_;
  const RelayedUpload upload_;
  std::uint64_t acknowledged_ = 0;
  bool failed_ = false;
  bool superseded_ = false;

  // The state of the current request.
  bool counted_ = false;  // The request is included in Relays::active_relays_.
  io::TaskScope* scope_ = nullptr;
  std::shared_ptr<Feed> feed_;
  std::size_t min_size_ = 0;
  std::uint64_t body_begin_ = 0;
  std::uint64_t body_end_ = 0;
  bool sending_ = false;
  io::MonotonicTime began_;
  io::Duration waited_{};  // The time spent waiting for the peer since began_.
};

// Chooses the peers for this node's relays, and stages the uploads that peers relay to this node.
class Relays {
 public:
  struct Ports {
    io::PeerNetwork& peers;
    BlobReplication& replication;
    const HeartbeatMonitor& heartbeats;
    blob::BlobStore& blobs;
    io::Clock& clock;
    io::Random& random;
    Logger& log;
  };
  explicit Relays(Ports ports, RelayOptions options = {}) : ports_(ports), options_(options) {}

  // Returns a new relay, or null if no second replica is needed or no peer responds. `except` is a peer that has just
  // failed. It is chosen only if there is no other.
  std::shared_ptr<Relay> begin(RelayedUpload upload, const io::NodeId& except = {});

  // Called before this node accepts a new upload from a peer. It must fail with ErrorCode::conflict if this node owns
  // the session and keeps it. Set it once, before serve().
  using ConflictCheck = std::function<io::Task<Result<void>>(io::NodeId from, std::string id, std::uint64_t term)>;
  void set_conflict_check(ConflictCheck conflict_check) { conflict_check_ = std::move(conflict_check); }

  // The state of an upload that a peer has relayed to this node.
  struct ReceivedState {
    std::uint64_t term = 0;
    std::uint64_t size = 0;  // In bytes, not counting a request in progress.
  };
  // Returns nullopt if no bytes of the upload are staged here.
  std::optional<ReceivedState> find_received(const std::string& id) const;
  struct TakenUpload {
    // The staged file has the id of the upload. Null if nothing was received.
    std::shared_ptr<blob::StagedBlob> staged;
    // Prevents relays from writing to that file for as long as it exists. The caller must hold it until the
    // ConflictCheck knows of the upload.
    std::shared_ptr<const void> place;
  };
  // Hands the staged bytes of a relayed upload over to the caller, and interrupts a peer that is still sending. Fails
  // with ErrorCode::timeout if that takes longer than take_over_timeout.
  io::Task<Result<TakenUpload>> take_over(std::string id);

  // Registers the handlers of the peer verbs relay.append, relay.finish and relay.drop.
  void serve(PeerDispatch& dispatch);
  // Calls expire() periodically until it is cancelled.
  io::Task<void> expire_loop();
  // Discards the received uploads that have been idle for `limit`, by default idle_timeout.
  io::Task<void> expire(std::optional<io::Duration> limit = std::nullopt);
  // Returns the size of all received uploads, not counting requests in progress.
  std::uint64_t received_bytes() const;
  // Returns true if the staged file `id` belongs to a relayed upload. Cleanup must not discard that file.
  bool is_staging(const std::string& id) const;

 private:
  friend class Relay;
  struct Received {
    io::NodeId from;
    RelayedUpload upload;
    std::shared_ptr<blob::StagedBlob> staged;
    std::uint64_t size = 0;  // The staged size at the end of the last request.
    // One task has exclusive use of this entry.
    bool busy = true;
    std::atomic<bool> interrupted = false;  // Set by take_over() to interrupt the running append.
    io::MonotonicTime used;
  };

  std::optional<io::NodeId> choose(const io::NodeId& except);
  void used(const io::NodeId& id);   // Extends the affinity to the peer.
  void avoid(const io::NodeId& id);  // Ends the affinity to a peer that has failed.
  bool has_faster(const io::NodeId& id) const;
  io::Task<Result<std::shared_ptr<Received>>> acquire(io::NodeId from, RelayedUpload upload, std::uint64_t offset);
  io::Task<Result<void>> create_staged_file(std::shared_ptr<Received> received, std::uint64_t offset);
  Result<std::shared_ptr<Received>> acquire_existing(const io::NodeId& from, const std::string& id);
  io::Task<Result<void>> append_body(std::shared_ptr<Received> received, std::shared_ptr<io::ByteSource> body);
  void release(Received& received);
  void forget(const std::string& id);
  io::Task<void> discard(std::shared_ptr<Received> received);
  io::Task<Result<io::PeerResponse>> on_append(io::NodeId from, io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_finish(io::NodeId from, io::PeerRequest request);
  io::Task<Result<io::PeerResponse>> on_drop(io::NodeId from, io::PeerRequest request);

  const Ports ports_;
  const RelayOptions options_;
  mutable Mutex mutex_;
  std::map<std::string, std::shared_ptr<Received>> received_ HANSA_GUARDED_BY(mutex_);  // By upload id.
  io::Condition released_{mutex_, "a relay to stop"};  // An entry of received_ was released or removed.
  ConflictCheck conflict_check_;
  io::NodeId chosen_ HANSA_GUARDED_BY(mutex_);  // The peer of the most recent relay.
  io::MonotonicTime chosen_at_ HANSA_GUARDED_BY(mutex_);
  std::atomic<std::size_t> active_relays_ = 0;
};

}  // namespace hansa::cluster
