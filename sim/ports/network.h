// SimNetwork connects the nodes of a world. Each message gets its own random delay, so messages can be reordered.
// Messages may also be lost, and a request without a body may be delivered twice. All choices derive from the world's
// seed. Messages and bodies also pass the link of their sender, which adds delays while it is full (link.h).
//
//   SimNetwork network(world, {.drop_per_mille = 10});
//   SimPeer one(network, io::NodeId("one"), executor_one);   // an io::PeerNetwork
//   one.serve(handler);
//   network.cut(a, b); network.isolate(a); network.heal();
//   run(world, executor_one, one.close());                   // required before destruction
//
// A call returns the handler's result, or fails with
// - ErrorCode::unavailable if the peer is unreachable when the call starts (the request was not delivered);
// - ErrorCode::ambiguous if no response arrives within response_timeout;
// - ErrorCode::cancelled if the caller is cancelled.
//
// Bodies are streamed. A read fails with ErrorCode::disconnected once the link is cut, the sender is closed or, for a
// request body, the call has ended. After that the sender's source is never read again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/io/peer_network.h"
#include "base/io/scope.h"
#include "base/io/wait.h"
#include "sim/ports/link.h"
#include "sim/ports/world.h"

namespace hansa::sim {

struct NetworkOptions {
  io::Duration min_delay = std::chrono::microseconds(100);
  io::Duration max_delay = std::chrono::milliseconds(5);
  std::uint64_t drop_per_mille = 0;  // Applies to requests and responses.
  // Applies to requests without a body. Deliberately violates at-most-once delivery.
  std::uint64_t duplicate_per_mille = 0;
  io::Duration response_timeout = std::chrono::seconds(30);
};

class SimPeer;
struct BodyInTransit;

class SimNetwork {
 public:
  explicit SimNetwork(World& world, NetworkOptions options = {});
  SimNetwork(const SimNetwork&) = delete;
  SimNetwork& operator=(const SimNetwork&) = delete;

  void set(NetworkOptions options) { options_ = options; }
  // Blocks all messages between the two nodes.
  void cut(const io::NodeId& a, const io::NodeId& b) { cuts_.insert(std::minmax(a, b)); }
  // Silently drops messages in one direction only.
  void lose(const io::NodeId& from, const io::NodeId& to) { lossy_.emplace(from, to); }
  // Blocks all messages between this node and any other.
  void isolate(const io::NodeId& node) { isolated_.insert(node); }
  // Undoes isolate(). Links blocked by cut() stay blocked.
  void readmit(const io::NodeId& node) { isolated_.erase(node); }
  void heal();
  // Limits each body from or to the node to a number of bytes per second. 0 ends the limit, which heal() does not.
  void set_rate(const io::NodeId& node, std::uint64_t rate) { rates_[node] = rate; }
  // Returns the node's outgoing link, which all its messages and bodies share. It lasts as long as the network.
  SimLink& link(const io::NodeId& node) { return links_.try_emplace(node, world_, node.value()).first->second; }
  // Returns true if both nodes exist and are neither isolated nor cut from each other.
  bool connected(const io::NodeId& a, const io::NodeId& b) const;

 private:
  friend class SimPeer;
  friend class LinkedSource;
  using Done = io::Completion<Result<io::PeerResponse>>;
  struct Message {
    io::NodeId from;
    io::NodeId to;
    io::PeerRequest request;
    std::shared_ptr<BodyInTransit> body;
    Done done;
  };
  void send(Message message);
  void deliver(const Message& message);
  bool loses(const io::NodeId& from, const io::NodeId& to) const { return lossy_.contains({from, to}); }
  // A stream needs both directions.
  bool streams(const io::NodeId& a, const io::NodeId& b) const {
    return connected(a, b) && !loses(a, b) && !loses(b, a);
  }
  io::Duration draw_delay(const io::NodeId& sender);
  io::Duration transfer_time(const io::NodeId& node, std::size_t bytes) const;
  bool draw(std::uint64_t per_mille) { return random_.below(1000) < per_mille; }

  World& world_;
  NetworkOptions options_;
  SimRandom random_;
  std::map<io::NodeId, SimPeer*> peers_;
  std::set<std::pair<io::NodeId, io::NodeId>> cuts_;
  std::set<std::pair<io::NodeId, io::NodeId>> lossy_;  // (from, to)
  std::set<io::NodeId> isolated_;
  std::map<io::NodeId, std::uint64_t> rates_;
  std::map<io::NodeId, SimLink> links_;
};

// The network endpoint of one node. A restarted node creates a new one with the same id.
class SimPeer final : public io::PeerNetwork {
 public:
  SimPeer(SimNetwork& network, io::NodeId self, io::Executor& executor);
  ~SimPeer() override;
  SimPeer(const SimPeer&) = delete;
  SimPeer& operator=(const SimPeer&) = delete;

  io::Task<Result<io::PeerResponse>> call(io::NodeId to, io::PeerRequest request) override;
  void serve(Handler handler) override;
  // Like call(), but the other endpoint answers without its handler, as another server of that process would.
  io::Task<Result<void>> round_trip(io::NodeId to);
  // Cancels running handlers and revokes the bodies being sent. Must be awaited before destruction.
  io::Task<void> close();

 private:
  friend class SimNetwork;
  static io::Task<void> answer(SimPeer* self, io::NodeId from, io::PeerRequest request, SimNetwork::Done done);
  std::shared_ptr<io::ByteSource> open_body(std::shared_ptr<BodyInTransit> transit, const io::NodeId& reader);

  SimNetwork& network_;
  const io::NodeId self_;
  io::Executor& executor_;
  Handler handler_;
  std::vector<std::weak_ptr<BodyInTransit>> bodies_in_transit_;
  io::TaskScope scope_;
};

}  // namespace hansa::sim
