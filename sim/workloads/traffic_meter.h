// TrafficMeter counts what one simulated node asks of its peers and of the metadata service, by wrapping its ports.
// Bytes are those of verbs, arguments, results, keys and values. The bodies of peer calls and all framing are omitted.
//
// Thread safety: use it only from the world's thread. It must outlive the node.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "host/node/node.h"

namespace hansa::sim {

enum class Flow : std::uint8_t {
  heartbeats,
  url_probes,
  blob_calls,         // Peer calls that carry or locate blobs. They follow the load and not the number of members.
  other_calls,        // Confirmations under read leases, entries of a commit log and comparisons of views.
  metadata_requests,  // To etcd or to the service that has the commit log.
  commits,            // The requests among those that write.
  feed,               // The revisions that etcd sends to the node.
};
inline constexpr std::size_t flow_count = std::to_underlying(Flow::feed) + 1;

struct FlowCount {
  std::uint64_t messages = 0;  // A request and its response count as one.
  std::uint64_t bytes = 0;
};

class TrafficMeter {
 public:
  // Replaces the peer network, etcd channels, commit log and URL prober in `ports`. Call it for each start of the node.
  void attach(node::Ports& ports);

  void add(Flow flow, FlowCount count);
  const FlowCount& operator[](Flow flow) const { return counts_[std::to_underlying(flow)]; }
  void reset() { counts_ = {}; }

 private:
  std::array<FlowCount, flow_count> counts_;
  std::unique_ptr<io::PeerNetwork> peers_;
  std::unique_ptr<meta::log::CommitLog> log_;
  std::unique_ptr<cluster::UrlProber> prober_;
};

}  // namespace hansa::sim
