// UploadReplica maintains the second replica of an upload in progress. It relays the bytes to a peer as they arrive
// (cluster/replication/relay.h), and switches to another peer if the relay fails. A failed relay never fails the
// upload. See docs/design/replication.md.
//
// Thread safety: only the request that has acquired the upload session may use its replica.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/scope.h"
#include "catalog/catalog.h"
#include "cluster/replication/relay.h"

namespace hansa::registry {

class UploadReplica {
 public:
  // Relays the body of one request. The caller must await close() before it destroys the stream.
  class Stream {
   public:
    // The body starts at `offset`. If nothing has been relayed yet, a body shorter than `min_bytes` is not relayed.
    // `catalog` serves as the clock. If the replica has no relay, write() keeps trying to start one.
    Stream(UploadReplica& replica, cluster::RelayedUpload upload, catalog::Catalog& catalog,
           const io::TaskContext& owner, std::uint64_t offset, std::size_t min_bytes);

    // Relays bytes that have been appended to the staged file, whose size is now `staged_size`.
    io::Task<void> write(ConstBytes bytes, std::uint64_t staged_size);

    // Ends the body and waits until the peer has received it or the relay has failed.
    io::Task<void> close();

   private:
    void replace_failed_relay(std::uint64_t staged_size);

    UploadReplica& replica_;
    const cluster::RelayedUpload upload_;
    catalog::Catalog& catalog_;
    std::optional<io::BootTime> last_replacement_;
    std::vector<std::shared_ptr<cluster::Relay>> failed_relays_;  // Kept alive because their calls run in `scope_`.
    io::TaskScope scope_;
  };

  // `relays` is null unless uploads are relayed. begin() and catch_up() must then not be called.
  explicit UploadReplica(cluster::Relays* relays) : relays_(relays) {}

  // Returns true if there is a relay and it has not failed.
  bool healthy() const { return relay_ && relay_->good(); }
  // Returns true if the relay is healthy and the peer has acknowledged at least one byte.
  bool peer_has_data() const { return healthy() && relay_->has() > 0; }
  // Returns the peer if the relay is healthy and the peer has acknowledged exactly `size` bytes.
  std::optional<io::NodeId> peer_with(std::uint64_t size) const {
    return healthy() && relay_->has() == size ? std::optional(relay_->to()) : std::nullopt;
  }
  // Returns true if the peer has reported that another node took over the session.
  bool superseded() const { return relay_ && relay_->superseded(); }

  // Starts a new relay if a replica is needed and a peer is available. `failed_peer` is chosen only as a last resort.
  void begin(cluster::RelayedUpload upload, const io::NodeId& failed_peer = {});

  // Sends the peer the part of the first `size` bytes that it lacks, starting a new relay if necessary. Best effort.
  io::Task<void> catch_up(cluster::RelayedUpload upload, std::uint64_t size);

  // Asks the peer whether it still accepts the upload from this node, which updates superseded().
  io::Task<void> check();

  // Ends the relay and tells the peer to delete its bytes.
  io::Task<void> drop();

  // Detaches the relay without notifying the peer, and returns it. Returns null if there is none.
  std::shared_ptr<cluster::Relay> release() { return std::exchange(relay_, nullptr); }

 private:
  cluster::Relays* const relays_;
  std::shared_ptr<cluster::Relay> relay_;
};

}  // namespace hansa::registry
