// Application is one running registry process. It owns the real I/O ports, the node, the HTTP listener and the admin
// socket.
//
// start() opens the listener, which answers health checks at once, and brings the components up in order. run() serves
// until SIGINT or SIGTERM. After SIGTERM a cluster member keeps serving for cluster.stopDelay while /readyz fails.
// stop() lets running requests finish and shuts the components down in reverse order.
//
// SIGHUP, or a change to the configuration, certificate, key or password file, reloads these files. An invalid file is
// logged and the previous settings stay in effect.
//
// Thread safety: use it on the main thread only, and call block_signals() before any other thread starts.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "app/server/certificate_expiries.h"
#include "app/server/config_report.h"
#include "app/server/extensions.h"
#include "app/server/hydration.h"
#include "app/server/log.h"
#include "app/server/logins.h"
#include "app/server/member_bootstrap.h"
#include "app/server/mirroring.h"
#include "app/server/open_files.h"
#include "app/server/search_service.h"
#include "app/server/watch.h"
#include "base/io/asio/event_loops.h"
#include "base/io/disk.h"
#include "base/io/scope.h"
#include "base/io/traffic.h"
#include "base/metrics/server_metrics.h"
#include "host/admin/admin_socket.h"
#include "host/api/startup.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "net/http/server/server.h"

namespace hansa::server {

class Application {
 public:
  // `clock` and `log` must outlive this object. If `join` is a join URL and this machine is not in a cluster yet,
  // start() joins that cluster.
  Application(config::Config config, io::Clock& clock, ServerLog& log, std::string join = {});
  ~Application();

  Result<void> start();
  void run();
  void stop();

  // Returns true if run() ended because the node cannot continue. The reason is in the log.
  bool failed() const { return failed_; }
  std::uint16_t port() const { return server_->port(); }
  const config::Config& config() const { return config_; }

 private:
  Result<void> answer_during_startup();
  Result<void> start_node();
  Result<void> open_cluster();
  Result<void> open_bucket();
  void fail(std::string_view message, const Error& error);  // Logs both and ends run(). Callable from any thread.
  ClusterEnvironment cluster_environment();
  io::Task<http::Response> handle(http::Request& request);
  bool should_abort_start();
  Result<void> import_layouts();
  Result<void> listen();
  void serve_api();
  std::string unready_reason() const;
  void record_certificates();
  Result<void> open_admin_socket();
  void close_admin_socket();
  metrics::NodeNumbers numbers();
  void begin_shutdown();
  void notify(std::string_view state);  // Sends `state` to the service manager and logs a failure.
  void reload();
  bool reload_sync(const config::Sync& sync);
  void reopen_logs();
  void accept_admin_connection();
  io::Task<Result<std::string>> cluster_command(std::string verb, std::string argument);
  void watch_files();

  config::Config config_;
  const std::string directory_;  // See node_directory().
  EffectiveLimits limits_;       // The effective limits.
  io::Clock& clock_;
  ServerLog& log_;
  ConfigReport config_report_{config_, log_};
  std::unique_ptr<ServerLog> audit_;  // Null if there is no audit log.
  std::unique_ptr<io::Random> random_;
  std::unique_ptr<io::Disk> disk_;
  io::Traffic traffic_;
  std::unique_ptr<io::asio::EventLoops> loops_;
  std::string join_;
  api::Startup startup_;
  CertificateExpiries certificates_;
  std::unique_ptr<MemberBootstrap> cluster_;                  // Null on a single node with local storage.
  std::atomic<const http::Handler*> peer_handler_ = nullptr;  // For peer requests on the client port.
  std::atomic<bool> failed_ = false;
  policy::CurrentSettings policies_{config_.policy};
  std::unique_ptr<Mirroring> mirroring_;
  std::unique_ptr<node::Node> node_;
  std::unique_ptr<Logins> logins_;
  std::unique_ptr<Extensions> extensions_;
  SearchService search_;
  std::unique_ptr<metrics::ServerMetrics> metrics_;
  std::atomic<bool> ready_ = false;
  io::MonotonicTime extend_from_;        // When to ask the service manager for more startup time next.
  std::optional<int> inherited_socket_;  // Set by socket activation.
  Hydration hydration_{config_.storage};
  std::unique_ptr<http::Server> server_;
  std::atomic<http::Server*> listening_ = nullptr;  // For the metrics, which are created before the server.
  std::unique_ptr<io::TaskScope> admin_scope_;
  std::unique_ptr<admin::AdminServices> admin_services_;
  std::unique_ptr<admin::AdminSocket> admin_socket_;
  std::unique_ptr<FileWatch> watch_;
};

}  // namespace hansa::server
