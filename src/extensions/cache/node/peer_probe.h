// PeerProbe tests whether this cache node can reach the next node of its site, and reports the problem
// `cache_peer_unreachable` (base/io/problems.h) if it cannot.
//
// The nodes form a ring in the order of their URLs, so each node makes one request however large the site is. The ring
// finds every node that cannot call or be called, and every split of the site. A node to which a transfer has failed is
// tested too, which finds a failure between two nodes that are not neighbours.
//
// Thread safety: use it on one executor.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "extensions/cache/node/site.h"
#include "net/http/client/client.h"

namespace hansa::cache {

class PeerProbe {
 public:
  // The referenced objects must outlive this one.
  struct Ports {
    http::Sender& peers;
    std::string peer_name;  // See SourcePorts.
    Site& site;
    Logger& log;
  };
  explicit PeerProbe(Ports ports) : ports_(std::move(ports)) {}

  io::Task<void> keep_probing();  // Runs until it is cancelled.

 private:
  io::Task<void> probe_next();
  io::Task<Result<void>> call(std::string url);

  const Ports ports_;
  std::optional<std::string> failing_;  // The node of the previous probe, if that has failed.
};

}  // namespace hansa::cache
