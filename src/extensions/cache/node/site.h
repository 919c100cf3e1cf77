// Site lists the cache nodes that share a cache with this one, and decides which of them owns a blob.
//
// Thread safety: all methods are thread-safe. The class performs no I/O.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/oci/digest.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/protocol.h"

namespace hansa::cache {

class Site {
 public:
  explicit Site(Server self) : self_(std::move(self)) {}
  const Server& self() const { return self_; }

  // Ignores the nodes that differ from this one in their use of TLS. An incomplete view removes no node.
  void update(const SiteView& view);
  // Returns the URLs of the nodes that rank before this one in the rendezvous hashing of `digest`, best first. If there
  // are none, this node owns the blob. A node that the site does not list owns nothing.
  std::vector<std::string> owners(const oci::Digest& digest) const;
  // Returns the node that PeerProbe should test, or nullopt if the latest view lists no other. The first choice is
  // `failing`, whose previous probe has failed, and the second is the node of the latest note_failed_call(). Otherwise
  // it is the node whose URL follows this one's in a ring.
  std::optional<std::string> next_to_probe(const std::optional<std::string>& failing);
  void note_failed_call(std::string url);
  void stop_probes();        // Until the next view.
  std::string name() const;  // Empty until the first view.
  std::size_t size() const;  // Includes this node.

 private:
  const Server self_;
  mutable Mutex mutex_;
  std::string name_ HANSA_GUARDED_BY(mutex_);
  std::vector<std::string> peers_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> ring_ HANSA_GUARDED_BY(mutex_);  // The other nodes of the latest view, with or without TLS.
  std::string failed_call_ HANSA_GUARDED_BY(mutex_);
  bool is_listed_ HANSA_GUARDED_BY(mutex_) = true;
};

}  // namespace hansa::cache
