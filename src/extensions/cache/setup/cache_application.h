// CacheApplication is one running cache node. It owns the real I/O ports, the HTTP clients and the listener, as
// Application does for a store node.
//
// SIGHUP, or a change to the configuration or a certificate file, reloads the certificates and the log level, and
// reopens the log. All other settings need a restart.
//
// Thread safety: use it on the main thread only, and call block_signals() before any other thread starts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/io/asio/event_loops.h"
#include "base/io/disk.h"
#include "extensions/cache/node/cache_node.h"
#include "extensions/cache/protocol.h"
#include "extensions/cache/setup/config.h"
#include "host/api/startup.h"
#include "host/config/config.h"
#include "host/server/certificate_expiries.h"
#include "host/server/config_report.h"
#include "host/server/log.h"
#include "host/server/log_watch.h"
#include "host/server/watch.h"
#include "net/http/pacing/pacer.h"
#include "net/http/server/server.h"
#include "net/pki/files.h"

namespace hansa::server {

class CacheApplication {
 public:
  // `config` must be that of a cache node. `clock` and `log` must outlive this object.
  CacheApplication(config::Config config, io::Clock& clock, ServerLog& log);
  ~CacheApplication();

  Result<void> start();
  // Serves until SIGINT or SIGTERM. After SIGTERM it keeps serving for cache.stopDelay while /readyz fails.
  void run();
  std::uint16_t port() const { return server_->port(); }

 private:
  Result<void> lock_directory();
  Result<void> open_clients();
  Result<void> listen();
  Result<cache::CacheNode::Options> node_options(cache::JoinUrl join) const;
  Result<void> adopt_certificates();  // Call it after the listener has loaded them.
  void reload_configuration();
  Result<void> reload_certificates();

  const config::Config config_;
  const config::CacheNode& settings_ = config_.extensions.get<config::CacheNode>();
  io::Clock& clock_;
  ServerLog& log_;
  ConfigReport config_report_{config_, log_};
  const LogWatch log_watch_{log_, nullptr};
  const std::unique_ptr<io::Random> random_;
  const std::unique_ptr<io::Disk> disk_;
  const std::unique_ptr<FileWatch> watch_;
  std::unique_ptr<io::DirectoryLock> lock_;
  CertificateExpiries certificates_{clock_, log_};
  io::Traffic traffic_;
  const std::unique_ptr<http::Pacer> pacer_ = http::make_pacer(config_.http.limits.bandwidth, clock_);
  io::asio::EventLoops loops_;
  api::Startup startup_;
  bool tls_to_stores_ = false;
  std::unique_ptr<http::Client> to_stores_;
  std::unique_ptr<http::Client> to_peers_;
  std::unique_ptr<cache::CacheNode> node_;
  std::unique_ptr<http::Server> server_;
};

// Store nodes and cache nodes compare the files with which they verify client certificates.
// Returns the fingerprint of the file in http.tls.cacert, or empty text if `path` is empty. Blocks.
inline Result<std::string> client_authority(io::Disk& disk, const std::string& path) {
  constexpr std::size_t max_authority_bytes = 16 * MiB;
  if (path.empty()) return std::string();
  HANSA_TRY(const std::string content, pki::read_file(disk, path, max_authority_bytes));
  return cache::authority_fingerprint(content);
}

}  // namespace hansa::server
