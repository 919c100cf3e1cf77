// Site lists the cache nodes that share a cache with this one, and decides which of them to ask for a blob.
//
// Thread safety: all methods are thread-safe. The class performs no I/O.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "base/oci/digest.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/protocol.h"

namespace hansa::cache {

inline constexpr std::size_t max_peer_attempts = 3;  // Per blob.

class Site {
 public:
  explicit Site(Server self) : self_(std::move(self)) {}
  const Server& self() const { return self_; }

  // Ignores the nodes that differ from this one in their use of TLS. An incomplete view removes no node.
  void update(const SiteView& view);
  // Returns at most max_peer_attempts nodes that rank before this one in the rendezvous hashing of `digest`, best
  // first. If there are none, this node owns the blob.
  std::vector<Server> owners(const oci::Digest& digest, io::MonotonicTime now) const;
  // Omits a node from owners() until the given time.
  void suspend(const Server& peer, io::MonotonicTime until);
  std::size_t size() const;  // Includes this node.

 private:
  struct Peer {
    Server server;
    io::MonotonicTime suspended_until = {};
  };

  const Server self_;
  mutable Mutex mutex_;
  std::vector<Peer> peers_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cache
