// CacheNode is one cache node, assembled from its parts (docs/design/cache-nodes.md). The server provides the listener.
//
// Thread safety: await start(), leave() and stop() on Ports::executor. The other methods are thread-safe.
#pragma once

#include <string>
#include <utility>

#include "base/io/scope.h"
#include "base/metrics/metrics.h"
#include "extensions/cache/node/disk_probe.h"
#include "extensions/cache/node/heartbeats.h"
#include "extensions/cache/node/peer_probe.h"
#include "extensions/cache/node/proxy.h"
#include "net/http/protocol/request_id.h"
#include "store/blob/cache/cache.h"

namespace hansa::cache {

class CacheNode {
 public:
  // The referenced objects must outlive the node.
  struct Ports {
    blob::CachePorts system;
    io::Executor& executor;
    http::Sender& to_stores;
    http::Sender& to_peers;
    Logger& access_log;
    io::Traffic& traffic;
  };
  struct Options {
    JoinUrl join;
    Server self;               // Where the other cache nodes reach this one.
    std::string peer_name;     // See SourcePorts.
    bool learn_stores = true;  // Also uses the store nodes that heartbeat responses list.
    std::string directory;     // An absolute path, which only this node uses.
    blob::CacheOptions cache;
    std::string metrics_path;  // Empty disables the metrics.
  };
  CacheNode(Ports ports, Options options);

  // Loads the cache and joins the site. Fails with ErrorCode::unauthenticated if the registry refuses the credential.
  // If no store node can be reached, it succeeds and the node becomes ready later.
  io::Task<Result<void>> start();
  // Leaves the site and stops being ready. The node still serves requests.
  io::Task<void> leave();
  // Call it once, also if start() has failed. No request may be in progress.
  io::Task<void> stop() { return scope_.close(); }

  io::Task<http::Response> handle(http::Request& request);
  void set_client_authority(std::string fingerprint) { proxy_.set_client_authority(std::move(fingerprint)); }
  metrics::Registry& metrics() { return metrics_; }

 private:
  Report report() const;
  void refresh_metrics();

  const Ports ports_;
  const Options options_;
  Counters counters_;
  io::PeerRecords peers_;
  Site site_;
  blob::Cache disk_;
  DiskProbe disk_probe_;
  StoreList stores_;
  StoreClient client_;
  SuspectStores suspects_{client_, ports_.system.clock, ports_.system.log};
  SiteCache cache_;
  Proxy proxy_;
  Heartbeats heartbeats_;
  PeerProbe peer_probe_;
  const std::string process_id_ = ports_.system.random.hex(8);
  http::RequestIds request_ids_{&ports_.system.random};
  metrics::Registry metrics_;
  io::TaskScope scope_;
};

}  // namespace hansa::cache
