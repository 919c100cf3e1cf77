// SimHttpServer does for a simulated member what the HTTP server and client do for a real one, as far as the choice of
// redirects depends on it. It reports the traffic on the member's link, and probes the client URLs of the members.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "host/node/node.h"
#include "sim/ports/network.h"

namespace hansa::sim {

class SimHttpServer final : public cluster::UrlProber {
 public:
  struct Listener {
    io::NodeId id;
    bool ready = false;
  };
  // Returns the member that listens at a client URL, if any.
  using FindListener = std::function<std::optional<Listener>(const std::string& url)>;

  SimHttpServer(SimPeer& peer, const SimLink& link, FindListener find)
      : peer_(peer), link_(link), find_(std::move(find)), sent_(link.sent()) {}

  io::Traffic& traffic() { return traffic_; }
  // Updates traffic() until it is cancelled. Run it on the member's executor, so that it pauses with the member.
  io::Task<void> report_traffic();
  io::Task<Result<cluster::ProbeAnswer>> probe(std::string url, cluster::ProbeConnection connection) override;

 private:
  SimPeer& peer_;
  const SimLink& link_;
  const FindListener find_;
  io::Traffic traffic_;
  std::uint64_t sent_;  // SimLink::sent() at the last report.
};

}  // namespace hansa::sim
