// StoreList decides which store nodes a cache node asks. It starts with the servers of the join URL, and uses a member
// that it learns of only after a probe has reached it, because a remote site may reach nothing but a load balancer.
// Their states are in the io::PeerRecords. One is late if its last request has failed, and down if it has let a request
// wait without answering a probe.
//
// Thread safety: all methods are thread-safe. The class performs no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/peer_records.h"
#include "base/mutex.h"
#include "extensions/cache/join_url.h"

namespace hansa::cache {

inline constexpr std::size_t max_reachable_attempts = 4;    // Per request.
inline constexpr std::size_t max_unreachable_attempts = 2;  // Per request, after the reachable ones.
inline constexpr std::size_t max_known_stores = 1024;

class StoreList {
 public:
  StoreList(const std::vector<Server>& configured, io::PeerRecords& records);

  struct Order {
    std::vector<Server> servers;  // Empty if every store node is down.
    std::size_t reachable = 0;    // This many at the front answered their last request.
  };
  // Returns the store nodes to try. Requests with the same key prefer the same node. Those in `last` follow the other
  // reachable ones, in their order there.
  Order order(std::string_view key, const std::vector<Server>& last = {}) const;
  void set_state(const Server& server, io::PeerState state);
  // Makes a node that is down a late one.
  void end_silence(const Server& server);

  // Notes that a request waits for `server`, for as long as the result exists. This object must outlive the result.
  std::shared_ptr<const void> await(const Server& server);
  // Notes any response from `server`, which shows that it is not hung.
  void note_response(const Server& server);
  // Returns a number that changes with every response from `server`.
  std::uint64_t responses(const Server& server) const;
  // Replaces the members that were learned. It ignores those that differ from the join URL in their use of TLS.
  void learn(const std::vector<std::string>& urls);
  // Returns the nodes to probe: those that are down, those for which requests wait and that have not responded since
  // the previous call, and in turn each that is late or has never been reached.
  std::vector<Server> next_to_probe();
  std::size_t count_reachable() const;

 private:
  struct Store {
    Server server;
    io::NodeId id = io::NodeId(server.url());
    std::size_t waiting = 0;  // Requests.
    std::uint64_t responses = 0;
    std::uint64_t responses_at_last_round = 0;
  };

  Store* find(const Server& server) HANSA_REQUIRES(mutex_);
  io::PeerUse use_of(const Store& store) const;

  const std::size_t configured_;
  io::PeerRecords& records_;
  mutable Mutex mutex_;
  std::vector<Store> stores_ HANSA_GUARDED_BY(mutex_);  // The configured ones come first.
  std::size_t last_probed_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::cache
