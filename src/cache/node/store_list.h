// StoreList decides which store nodes a cache node asks. It starts with the servers of the join URL, and uses a member
// that it learns of only after a probe has reached it, because a remote site may reach nothing but a load balancer.
//
// Thread safety: all methods are thread-safe. The class performs no I/O.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "cache/join_url.h"

namespace hansa::cache {

inline constexpr std::size_t max_reachable_attempts = 4;    // Per request.
inline constexpr std::size_t max_unreachable_attempts = 2;  // Per request, after the reachable ones.
inline constexpr std::size_t max_known_stores = 1024;

class StoreList {
 public:
  explicit StoreList(const std::vector<Server>& configured);

  struct Order {
    std::vector<Server> servers;  // Never empty.
    std::size_t reachable = 0;    // This many at the front answered their last request.
  };
  // Returns the store nodes to try. Requests with the same key prefer the same node.
  Order order(std::string_view key) const;
  void set_reachable(const Server& server, bool reachable);
  // Replaces the members that were learned. It ignores those that differ from the join URL in their use of TLS.
  void learn(const std::vector<std::string>& urls);
  // Returns each node that is not reachable in turn.
  std::optional<Server> next_to_probe();
  std::size_t count_reachable() const;

 private:
  struct Store {
    Server server;
    bool reachable = false;
  };

  const std::size_t configured_;
  mutable Mutex mutex_;
  std::vector<Store> stores_ HANSA_GUARDED_BY(mutex_);  // The configured ones come first.
  std::size_t last_probed_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::cache
