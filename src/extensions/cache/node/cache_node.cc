#include "extensions/cache/node/cache_node.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "base/io/every.h"
#include "base/io/problems.h"
#include "base/io/wait.h"
#include "base/metrics/download_metrics.h"
#include "base/version.h"
#include "host/api/access_log.h"
#include "host/api/request_kind.h"
#include "host/api/spec_error.h"

namespace hansa::cache {
namespace {

constexpr io::Duration farewell_timeout = std::chrono::seconds(2);
// The kubelet looks for a short disk every 10 seconds, and the cache must have given way by then.
constexpr io::Duration free_disk_interval = std::chrono::seconds(1);

http::Response plain_response(int status, std::string_view type, std::string text) {
  http::Response response;
  response.status = status;
  response.headers.add("Content-Type", std::string(type));
  response.headers.add("Cache-Control", "no-store");
  response.body = std::move(text);
  return response;
}

http::Response health_response(bool good, const http::Request& request) {
  constexpr std::string_view type = "text/plain; charset=utf-8";
  if (good) return plain_response(200, type, "ok");
  // See the same parameter in host/api/operations.cc.
  return plain_response(request.query.get("unready") == "404" ? 404 : 503, type, "not ready\n");
}

http::Response peer_probe_response(const Site& site) {
  http::Response response = plain_response(200, "text/plain", "");
  response.headers.add(std::string(node_header), fingerprint({site.name(), site.self().url()}));
  return response;
}

std::map<std::string, std::string> problems_to_report(Logger& log) {
  std::map<std::string, std::string> texts;
  for (problems::Problem& problem : problems::current(log, problems::Scope::node)) {
    if (texts.size() < max_reported_problems) texts.emplace(std::move(problem.name), std::move(problem.text));
  }
  return texts;
}

// The client must not take the refusal of this node's credential for that of its own.
http::Response failure_response(Error error) {
  if (error.code == ErrorCode::unauthenticated) error.code = ErrorCode::unavailable;
  return api::error_response(error);
}

// Every node keeps the blobs that pass through it, but prefers its own, so that the disks of a site add up.
blob::CacheOptions evicting_others_first(blob::CacheOptions options, const Site& site) {
  options.is_secondary = [&site](const oci::Digest& digest) { return !site.owners(digest).empty(); };
  return options;
}

}  // namespace

CacheNode::CacheNode(Ports ports, Options options)
    : ports_(ports),
      options_(std::move(options)),
      site_(options_.self),
      disk_(ports.system, options_.directory, evicting_others_first(options_.cache, site_)),
      disk_probe_(disk_, ports.system.clock, ports.system.log),
      stores_(options_.join.servers, peers_),
      client_(ports.to_stores, stores_, options_.join.credential),
      cache_({client_, suspects_, ports.to_peers, options_.peer_name, site_, ports.system.clock, ports.system.log,
              counters_, [this] { return heartbeats_.is_leaving(); }, [this] { return disk_probe_.is_hung(); }},
             disk_, peers_),
      proxy_(client_, cache_, counters_, ports.system.clock, ports.system.log, options_.self.url()),
      heartbeats_({client_, stores_, site_, ports.system.log, [this] { return report(); }}, options_.learn_stores),
      peer_probe_({ports.to_peers, options_.peer_name, site_, ports.system.log}),
      scope_(ports.executor) {
  cache_.run(scope_);
  metrics_.before_scrape([this] { refresh_metrics(); });
}

io::Task<Result<void>> CacheNode::start() {
  co_await disk_.load();
  const auto joined = co_await heartbeats_.beat();
  if (!joined && joined.error().code == ErrorCode::unauthenticated) co_return joined;
  scope_.spawn("heartbeats", heartbeats_.keep_beating());
  scope_.spawn("probe the store nodes", heartbeats_.keep_probing());
  scope_.spawn("probe the next cache node", peer_probe_.keep_probing());
  scope_.spawn("probe the disk", disk_probe_.keep_probing());
  scope_.spawn("keep the disk free", io::every(free_disk_interval, [this] { return disk_.free_disk(); }));
  co_return {};
}

io::Task<void> CacheNode::leave() {
  heartbeats_.begin_leaving();
  // If this fails, the report of this node expires.
  [[maybe_unused]] const auto left = co_await io::with_deadline(farewell_timeout, heartbeats_.beat());
}

io::Task<http::Response> CacheNode::handle(http::Request& request) {
  const std::string_view path = request.path();
  if (path == "/livez" || path == "/startupz") co_return health_response(true, request);
  if (path == "/readyz") co_return health_response(heartbeats_.ready(), request);
  if (path.ends_with(peer_probe_path)) co_return peer_probe_response(site_);
  if (!options_.metrics_path.empty() && path == options_.metrics_path) {
    co_return plain_response(200, metrics::text_format, metrics_.render());
  }
  io::Clock& clock = ports_.system.clock;
  const io::MonotonicTime began = clock.monotonic();
  io::TaskContext& context = co_await io::current_context();
  request.trace = io::RequestTrace(request_ids_.id_for(request.headers), clock);
  const io::Traced traced(context, &request.trace);
  const bool from_peer = request.method == http::Method::get && path.ends_with(blob_path);
  auto serve = from_peer ? proxy_.serve_peer(request) : proxy_.serve_client(request);
  auto served = co_await std::move(serve);
  http::Response response = served ? *std::move(served) : failure_response(std::move(served).error());
  response.status = api::final_status(response.status, context.cancelled());
  // The access log would show the grant of a peer.
  if (from_peer) co_return response;
  api::identify_response(response, request.trace.id());
  // A probe with a path prefix, or a scrape that this node does not answer itself, has gone to a store node.
  if (api::is_probe_path(path) || path == "/metrics") co_return response;
  metrics_
      .counter("hansa_cache_node_requests_total", "Requests of clients, by status",
               {{"code", std::to_string(response.status)}})
      .add();
  response.on_end = [this, began, facts = api::LoggedFacts{.digest = api::digest_of_response(response)}](
                        const http::Request& answered, const http::Delivery& delivery) {
    api::log_access(ports_.access_log, answered, delivery, facts, ports_.system.clock.monotonic() - began);
  };
  co_return response;
}

Report CacheNode::report() const {
  return {.url = options_.self.url(),
          .version = std::string(program_version),
          .cache_bytes = disk_.index().bytes(),
          .cache_limit = options_.cache.max_bytes,
          .hits = counters_.hits,
          .misses = counters_.misses,
          .store_bytes = counters_.store_bytes,
          .peer_bytes = counters_.peer_bytes,
          .unstored_size = cache_.unstored_size(),
          .problems = problems_to_report(ports_.system.log),
          .process_id = process_id_,
          .avoided = peers_.avoidances(ports_.system.clock.monotonic(), io::max_reported_avoidances)};
}

void CacheNode::refresh_metrics() {
  metrics::export_downloads(metrics_, ports_.traffic);
  const auto gauge = [this](const char* name, const char* help, std::uint64_t value) {
    metrics_.gauge(name, help).set(static_cast<double>(value));
  };
  const auto total = [this](const char* name, const char* help, std::uint64_t value, metrics::Labels labels = {}) {
    metrics_.counter(name, help, labels).advance_to(static_cast<double>(value));
  };
  gauge("hansa_cache_node_ready", "1 if the last heartbeat was accepted and the node is not stopping",
        heartbeats_.ready() ? 1 : 0);
  gauge("hansa_cache_node_site_nodes", "Cache nodes that share the cache, including this one", site_.size());
  gauge("hansa_cache_node_store_nodes", "Store nodes that answered their last request", stores_.count_reachable());
  gauge("hansa_cache_node_bytes", "Disk space of the cached blobs", disk_.index().bytes());
  gauge("hansa_cache_node_limit_bytes", "The value of storage.cacheSize", options_.cache.max_bytes);
  gauge("hansa_cache_node_unstored_blob_bytes", "Size of the latest blob within an hour that did not fit the cache",
        cache_.unstored_size());
  total("hansa_cache_node_evictions_total", "Blobs that were removed to make space", disk_.evictions());
  total("hansa_cache_node_disk_errors_total", "Errors of the cache's disk, and corrupt files", disk_.errors());
  total("hansa_cache_node_peer_failures_total", "Failed transfers from other cache nodes", counters_.peer_failures);
  for (const auto& [result, count] :
       {std::pair{"hit", &counters_.hits}, std::pair{"miss", &counters_.misses},
        std::pair{"peer", &counters_.from_peers}, std::pair{"bypass", &counters_.bypasses}}) {
    total("hansa_cache_node_reads_total", "Reads of blobs, by where the bytes came from", *count, {{"result", result}});
  }
  for (const auto& [source, bytes] :
       {std::pair{"store", &counters_.store_bytes}, std::pair{"peer", &counters_.peer_bytes}}) {
    total("hansa_cache_node_fetched_bytes_total", "Bytes of blobs that have arrived", *bytes, {{"source", source}});
  }
}

}  // namespace hansa::cache
