// PeerProbe tests whether this cache node can reach the next node of its site, and reports the problem
// `cache_peer_unreachable` (base/io/problems.h) if it cannot.
//
// The nodes form a ring in the order of their URLs, so each node makes one request however large the site is. The ring
// finds every node that cannot call or be called, and every split of the site. A node to which a transfer has failed is
// tested too, which finds a failure between two nodes that are not neighbours.
//
// It also asks the nodes that have dropped out of the site's list (departed_nodes.h), and reports the problem
// `cache_node_disconnected` for one that still runs but cannot reach the registry.
//
// Thread safety: use it on one executor.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "extensions/cache/node/departed_nodes.h"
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

  // These two run until they are cancelled.
  io::Task<void> keep_probing();
  io::Task<void> keep_probing_departed();
  std::vector<std::string> disconnected_nodes() const { return departed_.disconnected(); }

 private:
  struct Answer {
    bool is_disconnected = false;
  };
  io::Task<void> probe_next();
  io::Task<void> probe_departed();
  io::Task<Result<Answer>> call(std::string url);

  const Ports ports_;
  std::optional<std::string> failing_;  // The node of the previous probe, if that has failed.
  DepartedNodes departed_{ports_.site.self().url()};
};

}  // namespace hansa::cache
