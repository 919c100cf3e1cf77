// MemberBootstrap sets up and owns what a cluster member needs besides the node. ClusterBootstrap implements it for a
// cluster on its own disks, and BucketBootstrap for stateless nodes.
//
// Call the methods in this order:
// - configure(), then start the node;
// - run(), and then reload() for each new configuration;
// - stop_listening(), then stop the node;
// - close_peers(), then stop the event loops;
// - stop().
//
// Thread safety: call these on the main thread. The other methods are called from an event loop.
#pragma once

#include <string>

#include "base/io/asio/event_loops.h"
#include "base/io/disk.h"
#include "base/io/traffic.h"
#include "base/log.h"
#include "base/metrics/server_metrics.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/certificate_expiries.h"
#include "net/http/server/server.h"

namespace hansa::bootstrap {

struct ClusterEnvironment {
  io::Disk& disk;
  io::Clock& clock;                           // It adopts the time of the majority.
  std::function<io::WallTime()> system_time;  // The time by which TLS checks certificates.
  io::Random& random;
  io::asio::EventLoops& loops;
  Logger& log;
  io::Traffic& traffic;
  http::Pacer* pacer;  // Null without http.limits.bandwidth.
  server::CertificateExpiries& certificates;
  std::function<void(const io::RequestTrace&)> on_waits;  // See peer::CallReports.
};

class MemberBootstrap {
 public:
  virtual ~MemberBootstrap() = default;
  virtual const std::string& node_id() const = 0;
  // Fills in the cluster-related ports and options of the node.
  virtual void configure(node::Ports& ports, node::Options& options) = 0;
  // Starts the background tasks, once the node has started.
  virtual void run(node::Node& node) = 0;
  // Begins to apply the credentials in a reloaded configuration.
  virtual void reload(const config::Config& /*fresh*/) {}
  virtual void stop_listening() = 0;
  virtual void close_peers() = 0;  // Call while the event loops still run.
  virtual void stop() = 0;         // Call after the event loops have stopped.

  // Returns the handler of the peer requests that arrive on the client port, or null if they have their own port.
  virtual const http::Handler* client_port_handler() const = 0;
  // Returns the answer of `hansa cluster token`.
  virtual Result<std::string> join_url() const = 0;
  // Says which changed credentials are not in use and why, or returns empty text.
  virtual std::string unapplied() const { return {}; }
  // Returns sentences that say why this member cannot join the others and what to do, or empty text.
  virtual std::string obstacle() const { return {}; }
  // Adds the figures that the node does not have.
  virtual void add_numbers(metrics::NodeNumbers& numbers) const = 0;
};

}  // namespace hansa::bootstrap
