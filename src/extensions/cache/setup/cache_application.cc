#include "extensions/cache/setup/cache_application.h"

#include <signal.h>

#include <chrono>
#include <initializer_list>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "base/metrics/server_metrics.h"
#include "host/bootstrap/own_address.h"
#include "host/server/heap_trimmer.h"
#include "host/server/main_thread.h"
#include "host/server/node_options.h"
#include "host/server/open_files.h"
#include "host/server/service_manager.h"

namespace hansa::server {
namespace {

constexpr io::Duration certificate_poll_interval = std::chrono::seconds(1);
constexpr io::Duration store_connect_timeout = std::chrono::seconds(3);
constexpr io::Duration site_connect_timeout = std::chrono::seconds(2);
// A store node may need this long to finish a large upload, or to fetch from an upstream.
constexpr io::Duration store_response_timeout = std::chrono::minutes(10);
// Every request of a client needs a connection to a store node, and a new one costs round trips to a remote site.
constexpr std::size_t idle_connections_per_store = 64;
constexpr std::size_t idle_connections = 256;

// Returns the signal, or 0 if none of them arrives within `limit`.
int await_signal(std::initializer_list<int> numbers, io::Duration limit) {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int number : numbers) ::sigaddset(&set, number);
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(limit);
  const timespec timeout{.tv_sec = seconds.count(), .tv_nsec = (limit - seconds).count()};
  const int number = ::sigtimedwait(&set, nullptr, &timeout);
  return number > 0 ? number : 0;
}

}  // namespace

CacheApplication::CacheApplication(config::Config config, io::Clock& clock, ServerLog& log)
    : config_(std::move(config)),
      clock_(clock),
      log_(log),
      random_(io::asio::real_random()),
      disk_(io::asio::posix_disk()),
      watch_(FileWatch::open()),
      startup_(clock) {}

CacheApplication::~CacheApplication() {
  startup_.abandon();
  if (server_) server_->stop();
  if (node_) io::asio::run_and_wait(loops_.executor(0), node_->stop());
  to_peers_.reset();
  to_stores_.reset();
  loops_.stop();
}

Result<void> CacheApplication::start() {
  config_report_.log_warnings(config_);
  HANSA_TRY(cache::JoinUrl join, cache::parse_join_url(settings_.join));
  tls_to_stores_ = join.servers.front().tls;
  watch_->add({config_.file, settings_.cacert, settings_.peer_cacert});
  watch_->add(config_.referenced_files);
  if (const auto& tls = config_.http.tls) watch_->add({tls->certificate, tls->key, tls->client_ca});
  HANSA_RETURN_IF_ERROR(lock_directory());
  HANSA_RETURN_IF_ERROR(open_clients());
  startup_.set_activity("loading its cache and reporting to the store nodes");
  HANSA_RETURN_IF_ERROR(listen());
  HANSA_TRY(auto options, node_options(std::move(join)));
  node_ = std::make_unique<cache::CacheNode>(
      cache::CacheNode::Ports{
          {*disk_, clock_, *random_, log_}, loops_.executor(0), *to_stores_, *to_peers_, log_.batched(), traffic_},
      std::move(options));
  node_->metrics().before_scrape([this] {
    log_watch_.export_metrics(node_->metrics());
    metrics::export_certificate_expiries(node_->metrics(), certificates_.all());
  });
  HANSA_RETURN_IF_ERROR(adopt_certificates());
  Result<void> started = wait_for_result(loops_.executor(0), node_->start());
  if (started) startup_.finish([this](http::Request& request) { return node_->handle(request); });
  return started;
}

Result<void> CacheApplication::lock_directory() {
  const std::string& root = config_.storage.root;
  const auto made = disk_->make_directories(root);
  auto lock = made ? disk_->lock(root) : made.error();
  if (!lock) return std::move(lock).error().with_context("failed to use storage.rootDirectory " + root);
  lock_ = *std::move(lock);
  return {};
}

Result<void> CacheApplication::open_clients() {
  const auto open = [this](bool tls, const std::string& ca, io::Duration connect_timeout) {
    using Trust = http::ClientTls::Trust;
    http::ClientOptions options;
    if (tls) options.tls = http::ClientTls{ca, {}, {}, ca.empty() ? Trust::system : Trust::ca_file};
    options.pacer = pacer_.get();
    options.limits.connect_timeout = connect_timeout;
    options.limits.response_timeout = store_response_timeout;
    options.limits.transfer_timeout = config_.http.transfer_timeout;
    options.limits.max_idle_per_target = idle_connections_per_store;
    options.limits.max_idle = idle_connections;
    return http::Client::make(loops_, std::move(options));
  };
  HANSA_TRY(to_stores_, open(tls_to_stores_, settings_.cacert, store_connect_timeout));
  const std::string& peer_ca = settings_.peer_cacert.empty() ? settings_.cacert : settings_.peer_cacert;
  HANSA_TRY(to_peers_, open(config_.http.tls.has_value(), peer_ca, site_connect_timeout));
  return {};
}

Result<void> CacheApplication::listen() {
  http::ServerOptions options = listener_options(config_.http, find_limits(config_.http.limits, true, log_));
  HANSA_TRY(options.inherited_socket, activated_socket(config_.http.port, log_));
  options.traffic = &traffic_;
  options.pacer = pacer_.get();
  options.paces_local_clients = false;
  http::Handler handler = [this](http::Request& request) { return startup_.handle(request); };
  HANSA_TRY(server_, http::listen(loops_, std::move(options), std::move(handler), log_));
  return {};
}

Result<cache::CacheNode::Options> CacheApplication::node_options(cache::JoinUrl join) const {
  config::Config
      listener;  // Without the default addresses of a member, which do not know a port that the kernel chose.
  listener.http = config_.http;
  listener.cluster.url = settings_.url;
  HANSA_TRY(cache::Server self, cache::parse_server(own_address(listener, port(), bootstrap::network_facts()).url));
  blob::CacheOptions limits;
  limits.max_bytes = config_.storage.cache_size;
  limits.verify_every = config_.storage.verify_every;
  if (const config::FreeSpace& wanted = settings_.min_free_space; wanted != config::FreeSpace{}) {
    HANSA_TRY(const io::DiskSpace space, disk_->space(config_.storage.root));
    limits.reserved_bytes = wanted.bytes + space.total * wanted.percent / 100;
    limits.min_free_bytes = 0;
  }
  return cache::CacheNode::Options{.join = std::move(join),
                                   .self = std::move(self),
                                   .peer_name = settings_.peer_name,
                                   .learn_stores = settings_.discover_stores,
                                   .directory = config_.storage.root + "/_cache-node",
                                   .cache = limits,
                                   .metrics_path = config_.metrics_path};
}

Result<void> CacheApplication::adopt_certificates() {
  if (!config_.http.tls) return {};
  certificates_.record_listener(config_.http.tls->certificate, config_.http.tls->client_ca);
  HANSA_TRY(std::string fingerprint, client_authority(*disk_, config_.http.tls->client_ca));
  node_->set_client_authority(std::move(fingerprint));
  return {};
}

void CacheApplication::reload_configuration() {
  if (config_.file.empty()) return;
  const auto fresh = config::load(config_.file);
  config_report_.set_reload_failed(!fresh);
  if (!fresh) {
    log_.error("failed to reload the configuration; keeping the previous one", {{"error", fresh.error().message}});
    return;
  }
  watch_->add(fresh->referenced_files);
  log_.set_level(fresh->log_level);
  config_report_.log_reload(*fresh, {});
}

Result<void> CacheApplication::reload_certificates() {
  if (tls_to_stores_) HANSA_RETURN_IF_ERROR(to_stores_->reload_tls());
  if (!config_.http.tls) return {};
  HANSA_RETURN_IF_ERROR(to_peers_->reload_tls());
  HANSA_RETURN_IF_ERROR(server_->reload_tls());
  return adopt_certificates();
}

void CacheApplication::run() {
  notify_service_manager(log_, "READY=1");
  HeapTrimmer heap(clock_.monotonic());
  int signal = 0;
  while (signal != SIGINT && signal != SIGTERM) {
    signal = await_signal({SIGINT, SIGTERM, SIGHUP}, certificate_poll_interval);
    heap.trim_if_due(clock_.monotonic());
    if (signal != SIGHUP && !watch_->rescan()) continue;
    if (const auto reopened = log_.reopen(); !reopened) {
      log_.error("failed to reopen the log file", {{"error", reopened.error().message}});
    }
    reload_configuration();
    if (const auto reloaded = reload_certificates(); reloaded) {
      log_.info("reloaded the certificates");
    } else {
      config_report_.set_reload_failed(true);
      log_.error("failed to reload the certificates", {{"error", reloaded.error().message}});
    }
  }
  notify_service_manager(log_, "STOPPING=1");
  io::asio::run_and_wait(loops_.executor(0), node_->leave());
  if (signal == SIGTERM) await_signal({SIGINT, SIGTERM}, settings_.stop_delay);
  log_.info("shutting down; waiting for running requests");
}

}  // namespace hansa::server
