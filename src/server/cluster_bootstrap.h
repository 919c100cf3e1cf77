// ClusterBootstrap sets up and owns what a cluster member needs besides the node: the cluster directory on disk, the
// connection to etcd, the managed etcd process if there is one, and the peer network with its listener.
//
// Call the methods in this order:
// - open(), options() and provide_ports(), then start the node;
// - run();
// - stop_listening(), then stop the node;
// - close_peers(), then stop the event loops;
// - stop().
//
// Thread safety: call these on the main thread. join_url(), backup() and add_numbers() are called from an event loop.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "config/config.h"
#include "http/server/server.h"
#include "io/asio/event_loops.h"
#include "io/disk.h"
#include "io/scope.h"
#include "io/traffic.h"
#include "managed_etcd/supervisor.h"
#include "meta/etcd/grpc_channel.h"
#include "metrics/server_metrics.h"
#include "node/identity.h"
#include "node/node.h"
#include "peer/http_peers.h"
#include "pki/cluster_directory.h"
#include "server/address_check.h"
#include "server/certificate_expiries.h"
#include "server/cluster_settings.h"
#include "server/http_url_prober.h"

namespace hansa::server {

inline constexpr std::uint64_t token_generation = 1;  // All join tokens have this generation.

struct ClusterEnvironment {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  io::asio::EventLoops& loops;
  Logger& log;
  io::Traffic& traffic;
  CertificateExpiries& certificates;
};

// Returns whether this machine is a cluster member or is about to become one. Fails with ErrorCode::invalid if the
// configuration has a "cluster" section but the machine has neither created nor joined a cluster.
Result<bool> is_member(io::Disk& disk, const config::Config& config, const std::string& join);

class ClusterBootstrap {
 public:
  // Joins the cluster first if `join` is a join URL. Waits for the cluster to respond until `stop` returns true. Fails
  // if the cluster refuses this node's addresses (address_check.h).
  static Result<std::unique_ptr<ClusterBootstrap>> open(ClusterEnvironment environment, const config::Config& config,
                                                        const std::string& join, const std::function<bool()>& stop);
  ~ClusterBootstrap();

  node::ClusterOptions options() const;
  const std::string& node_id() const { return identity_.node; }
  // Fills in the cluster-related members of `ports`.
  void provide_ports(node::Ports& ports);
  // Starts the background tasks, once the node has started.
  void run(node::Node& node);
  void stop_listening();
  void close_peers();  // Call while the event loops still run.
  void stop();         // Call after the event loops have stopped.

  // Returns a join URL that is valid for one day. Fails with ErrorCode::unsupported if the cluster uses an external
  // etcd, because it then has no certificate authority.
  Result<std::string> join_url() const;
  // Writes a metadata backup to `file` and <file>.json, and returns a summary for the operator.
  io::Task<Result<std::string>> backup(std::string file);
  // Adds the figures of the managed etcd, if there is one.
  void add_numbers(metrics::NodeNumbers& numbers) const;

 private:
  ClusterBootstrap(ClusterEnvironment environment, const config::Config& config);
  Result<void> join(const std::string& url, const std::function<bool()>& stop);
  Result<void> check_joined(const std::string& url) const;
  void prepare_metadata();
  AddressCheck make_address_check() const;
  Result<void> check_addresses(const std::function<bool()>& stop);
  Result<void> start_etcd(const std::function<bool()>& stop);
  Result<void> open_peers();
  void end_tasks();
  io::Task<Result<std::string>> handle_join(std::string request, std::string client);
  io::Task<void> refresh_loop();
  Result<void> refresh();
  Result<void> save_endpoints();
  std::string certificate_fingerprints() const;
  Result<bool> renew_certificate_if_needed();

  ClusterEnvironment env_;
  const config::Config& config_;
  const std::map<std::string, std::string> rules_;  // Startup values of the settings that all members must share.
  node::Identity identity_;
  std::optional<pki::ClusterDirectory> directory_;
  Mutex directory_mutex_;                    // Protects directory_->endpoints, the only part that changes after open().
  std::string loaded_;                       // certificate_fingerprints() of the certificates in use.
  std::atomic<std::uint64_t> issue_ = 0;     // Incremented when the etcd client certificates change.
  node::Node* node_ = nullptr;               // Set by run().
  std::atomic<io::WallTime> last_snapshot_;  // The start of this process if there is no snapshot.
  std::string secret_;
  bool addresses_checked_ = false;
  std::unique_ptr<meta::etcd::GrpcRuntime> runtime_;
  std::unique_ptr<managed_etcd::ManagedEtcd> etcd_;
  node::PeerDirectory peer_directory_;
  std::unique_ptr<peer::HttpPeers> peers_;
  std::unique_ptr<HttpUrlProber> url_prober_;
  std::unique_ptr<http::Server> listener_;
  std::unique_ptr<io::TaskScope> scope_;
};

}  // namespace hansa::server
