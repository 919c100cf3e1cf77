// Connects extensions.sync to the node, the distribution API, `hansa sync` and the metrics.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/every.h"
#include "base/io/http_client.h"
#include "base/io/problems.h"
#include "base/io/scope.h"
#include "base/io/task.h"
#include "base/mutex.h"
#include "base/size_text.h"
#include "extensions/history/owners.h"
#include "extensions/mirror/kinds/dropped_caches.h"
#include "extensions/mirror/kinds/explain.h"
#include "extensions/mirror/kinds/stale_tags.h"
#include "extensions/mirror/mirror.h"
#include "extensions/mirror/periodic/periodic.h"
#include "extensions/mirror/periodic/rounds.h"
#include "extensions/mirror/settings.h"
#include "extensions/mirror/setup/agreement.h"
#include "extensions/mirror/setup/commands.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/mirror/setup/kind_routes.h"
#include "extensions/mirror/setup/operations.h"
#include "extensions/mirror/setup/registry_checks.h"
#include "host/api/admin/openapi.h"
#include "host/api/admin/serve.h"
#include "host/api/operations.h"
#include "host/config/config.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"
#include "net/upstream/remote/remote_client.h"
#include "registry/maintenance/options.h"

namespace hansa::server {
namespace {

// Mirroring turns `extensions.sync` into the upstreams of a node, at the start and at each reload. It owns the HTTP
// client of the upstreams, which exists only once there is an upstream, and counts their requests.
//
// Thread safety: use it on the main thread. Its const methods, except upstreams(), may be called from any
// thread. Destroy it after the node and before the event loops.

class Mirroring {
 public:
  explicit Mirroring(SystemPorts ports);
  ~Mirroring();

  // Prepares the upstreams, which reads their certificates and credentials. An upstream whose settings are unchanged
  // keeps its tokens and its rate limit. After an error, the previous upstreams stay.
  Result<void> configure(const config::Sync& sync);
  // Records which repositories anonymous clients may read.
  void set_access(const config::Http& http);

  bool is_public(const oci::RepositoryName& repository) const;
  bool lets_anonymous_take_names() const;
  maintenance::MirrorUse use_of(const oci::RepositoryName& repository) const;
  const mirror::Upstreams& upstreams() const { return upstreams_; }
  io::Task<void> stop() { return credential_fetches_.close(); }

  using Requests = std::map<std::pair<std::string, std::string>, std::uint64_t>;  // By method and status code.
  std::map<std::string, Requests> requests() const;                               // By the upstream's name.

 private:
  class CountingClient;
  Result<std::shared_ptr<const mirror::Upstream>> make_upstream(const config::SyncRegistry& registry);
  io::HttpClient& client_for(const std::string& upstream);

  const SystemPorts ports_;
  std::unique_ptr<io::HttpClient> http_;
  mutable Mutex mutex_;
  // By the upstream's name. Entries are never removed, because a download can outlast a reload.
  std::map<std::string, std::unique_ptr<CountingClient>> clients_ HANSA_GUARDED_BY(mutex_);
  cloud::BackgroundFetches credential_fetches_{ports_.loops.executor(0)};
  std::shared_ptr<const auth::ConfiguredPolicy> policy_ HANSA_GUARDED_BY(mutex_);
  bool has_login_ HANSA_GUARDED_BY(mutex_) = true;
  bool from_option_ HANSA_GUARDED_BY(mutex_) = false;
  config::Sync sync_;
  mirror::Upstreams upstreams_;  // One for each entry of sync_. The main thread changes it under `mutex_`.
};

// Counts the requests that are made for one upstream, including those to its token service and its CDN.
class Mirroring::CountingClient final : public io::HttpClient {
 public:
  explicit CountingClient(io::HttpClient& http) : http_(http) {}

  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    std::string method = request.method;
    auto answer = co_await http_.send(std::move(request));
    count(std::move(method), answer ? std::to_string(answer->status) : "none");
    co_return answer;
  }

  Requests requests() const {
    const MutexLock guard(mutex_);
    return requests_;
  }

 private:
  void count(std::string method, std::string code) {
    const MutexLock guard(mutex_);
    ++requests_[{std::move(method), std::move(code)}];
  }

  io::HttpClient& http_;
  mutable Mutex mutex_;
  Requests requests_ HANSA_GUARDED_BY(mutex_);
};

Mirroring::Mirroring(SystemPorts ports) : ports_(ports) {}

Mirroring::~Mirroring() = default;

io::HttpClient& Mirroring::client_for(const std::string& upstream) {
  if (!http_) http_ = http::curl::make_client(ports_.loops);
  const MutexLock guard(mutex_);
  auto& client = clients_[upstream];
  if (!client) client = std::make_unique<CountingClient>(*http_);
  return *client;
}

Result<std::shared_ptr<const mirror::Upstream>> Mirroring::make_upstream(const config::SyncRegistry& registry) {
  const auto previous = std::ranges::find(sync_.registries, registry);
  // The client lists certDir only once, so a new client is needed to find new files there.
  if (previous != sync_.registries.end() && registry.connection.cert_dir.empty()) {
    return upstreams_[static_cast<std::size_t>(previous - sync_.registries.begin())];
  }
  std::vector<std::string> addresses;
  for (const std::string& url : registry.connection.urls) {
    HANSA_TRY(addresses.emplace_back(), upstream::remote::name_of(url));
  }
  const auto ports = system_driver_ports(client_for(addresses.front()), ports_.disk, ports_.clock, ports_.random,
                                         ports_.log, &credential_fetches_);
  HANSA_TRY(auto client,
            upstream::remote::make_client(ports, registry.connection, upstream::remote::max_rate_limit_wait));
  HANSA_TRY(auto rules, mirror::ContentRules::compile(registry.behavior.content, registry.behavior.platforms,
                                                      registry.behavior.exclude));
  return std::make_shared<const mirror::Upstream>(mirror::Upstream{.settings = registry.behavior,
                                                                   .rules = std::move(rules),
                                                                   .client = std::move(client),
                                                                   .addresses = std::move(addresses)});
}

Result<void> Mirroring::configure(const config::Sync& sync) {
  mirror::Upstreams upstreams;
  for (const config::SyncRegistry& registry : sync.registries) {
    HANSA_TRY(auto upstream, make_upstream(registry));
    upstreams.push_back(std::move(upstream));
  }
  sync_ = sync;
  const MutexLock guard(mutex_);
  upstreams_.swap(upstreams);
  from_option_ = sync.from_option;
  return {};
}

maintenance::MirrorUse Mirroring::use_of(const oci::RepositoryName& repository) const {
  const MutexLock guard(mutex_);
  return mirror::periodic::use_of(upstreams_, repository);
}

void Mirroring::set_access(const config::Http& http) {
  const MutexLock guard(mutex_);
  policy_ = http.policy;
  has_login_ = http.has_login();
}

bool Mirroring::is_public(const oci::RepositoryName& repository) const {
  const MutexLock guard(mutex_);
  return policy_ ? policy_->allows(auth::Identity{}, auth::Action::read, repository) : !has_login_;
}

// With logins or access rules, an anonymous caller has only the rights that were granted in words. The option --mirror
// asks for nothing but a cache.
bool Mirroring::lets_anonymous_take_names() const {
  const MutexLock guard(mutex_);
  return (policy_ || has_login_) && !from_option_;
}

std::map<std::string, Mirroring::Requests> Mirroring::requests() const {
  const MutexLock guard(mutex_);
  std::map<std::string, Requests> all;
  for (const auto& [name, client] : clients_) all[name] = client->requests();
  return all;
}

api::Reply<mirror::periodic::Tally> sync_now(mirror::periodic::Periodic& periodic, std::string target,
                                             api::Progress& progress) {
  mirror::periodic::RunObserver observer;
  observer.on_progress = [&progress](const mirror::periodic::RunProgress& now) {
    progress.update(json_of(answers::SyncProgress{.permille = static_cast<unsigned>(now.fraction * 1000),
                                                  .tags = now.tags,
                                                  .fetched_bytes = now.fetched_bytes,
                                                  .current = now.current}));
  };
  observer.on_event = [&progress](const std::string& line) { progress.add(line); };
  observer.on_progress({});
  co_return co_await periodic.run(std::move(target), std::move(observer));
}

Result<api::LongWork<mirror::periodic::Tally>> prepare_sync(mirror::periodic::Periodic& periodic, api::AdminCall& call,
                                                            requests::SyncRun request) {
  call.audit("sync_requested", request.target.empty() ? "*" : request.target);
  return api::LongWork<mirror::periodic::Tally>(
      std::bind_front(sync_now, std::ref(periodic), std::move(request.target)));
}

api::Reply<answers::SyncStatus> mirror_status(catalog::Catalog& catalog, const mirror::Mirror& mirror,
                                              mirror::periodic::Periodic& periodic,
                                              mirror::kinds::StaleTagReport& stale_tags, api::AdminCall& call) {
  answers::SyncStatus status;
  HANSA_CO_TRY(status.upstreams, co_await periodic.status());
  if (api::may_see_errors(call)) {
    const auto rules = mirror.upstreams();
    HANSA_CO_TRY(status.skips, co_await mirror::kinds::list_skips(catalog, *rules));
    HANSA_CO_TRY(const auto stale, co_await stale_tags.read(catalog, rules));
    status.skips.insert(status.skips.end(), stale.lines.begin(), stale.lines.end());
    for (std::string& failure : mirror.failures()) status.skips.push_back(std::move(failure));
    co_return status;
  }
  for (auto& upstream : status.upstreams) {
    for (auto* round : {&upstream.last, &upstream.running}) {
      if (!*round) continue;
      (*round)->tally.errors.clear();
      (*round)->tally.skips.clear();
    }
  }
  co_return status;
}

struct UpstreamNumbers {
  Mirroring::Requests requests;
  mirror::Counters pulls;
  mirror::periodic::Counters periodic;
};

void export_upstream(metrics::Registry& registry, const std::string& name, const UpstreamNumbers& upstream) {
  const auto counter = [&](const std::string& metric, const std::string& help, std::uint64_t total,
                           metrics::Labels labels = {}) {
    labels.emplace("upstream", name);
    registry.counter(metric, help, labels).advance_to(static_cast<double>(total));
  };
  const auto gauge = [&](const std::string& metric, const std::string& help, auto value) {
    registry.gauge(metric, help, {{"upstream", name}}).set(static_cast<double>(value));
  };
  for (const auto& [request, count] : upstream.requests) {
    counter("hansa_mirror_upstream_requests_total",
            "HTTP requests for the upstream, including tokens, redirects and retries, by method and status code", count,
            {{"method", request.first}, {"code", request.second}});
  }
  const std::string hits_help = "Requests for mirrored content that was stored already, by kind";
  counter("hansa_mirror_hits_total", hits_help, upstream.pulls.manifest_hits, {{"kind", "manifest"}});
  counter("hansa_mirror_hits_total", hits_help, upstream.pulls.blob_hits, {{"kind", "blob"}});
  const std::string misses_help = "Requests for mirrored content that was not stored yet, by kind";
  counter("hansa_mirror_misses_total", misses_help, upstream.pulls.manifest_misses, {{"kind", "manifest"}});
  counter("hansa_mirror_misses_total", misses_help, upstream.pulls.blob_misses, {{"kind", "blob"}});
  counter("hansa_mirror_saved_bytes_total", "Bytes served to clients without a download of their own",
          upstream.pulls.saved_bytes);
  counter("hansa_mirror_fallbacks_total", "Tags served without a check because the upstream failed",
          upstream.pulls.fallbacks);
  counter("hansa_mirror_upstream_bytes_total", "Bytes of content received from the upstream",
          upstream.pulls.fetched_bytes);
  counter("hansa_mirror_upstream_failures_total", "Operations that the upstream did not answer usably",
          upstream.pulls.failures);
  counter("hansa_mirror_evicted_manifests_total", "Manifests evicted because of the size limit or a short disk",
          upstream.periodic.evicted_manifests);
  counter("hansa_mirror_evicted_bytes_total", "Bytes evicted because of the size limit or a short disk",
          upstream.periodic.evicted_bytes);
  counter("hansa_mirror_passed_blobs_total", "Blobs served without a local copy because they did not fit",
          upstream.pulls.passed_blobs);
  gauge("hansa_mirror_evictable_bytes", "Size of the copies that a short disk may evict; measured only below 25% free",
        upstream.periodic.evictable_bytes);
  gauge("hansa_mirror_size_bytes", "Size of the cluster's mirrored content; measured only while there is a size limit",
        upstream.periodic.usage.bytes);
  gauge("hansa_mirror_size_limit_bytes", "Configured size limit; 0 means none", upstream.periodic.usage.limit);
  const std::string tags_help = "Tags that periodic sync examined, by result";
  counter("hansa_sync_tags_total", tags_help, upstream.periodic.copied_tags, {{"result", "copied"}});
  counter("hansa_sync_tags_total", tags_help, upstream.periodic.unchanged_tags, {{"result", "unchanged"}});
  counter("hansa_sync_tags_total", tags_help, upstream.periodic.skipped_tags, {{"result", "skipped"}});
  counter("hansa_sync_failures_total", "Tags and lists that periodic sync failed to fetch", upstream.periodic.failures);
  gauge("hansa_sync_last_round_timestamp_seconds",
        "Unix time at which the cluster last finished a round of periodic sync, or 0",
        static_cast<double>(upstream.periodic.last_round_ms) / 1000);
  gauge("hansa_sync_last_round_failures", "Tags and lists that failed in the last finished round",
        upstream.periodic.last_round_failures);
}

bool has_polled_once(catalog::Catalog& catalog, const mirror::Upstream& rule) {
  const auto record = catalog.read(mirror::periodic::read_round, mirror::periodic::round_key(rule));
  return record && mirror::periodic::has_completed_round(*record);
}

// The mirror is a part of the node, because it fetches for the other members from the moment that they can call it.
struct MirrorPart final : node::Part {
  MirrorPart(node::Node& node, std::shared_ptr<Mirroring> configured);
  void serve(cluster::PeerDispatch& dispatch) override { mirror->serve(dispatch); }
  io::Task<void> stop() override {
    if (periodic_scope) co_await periodic_scope->close();
    co_await scope.close();
    co_await upstreams->stop();
  }
  void release() override {
    periodic.reset();
    mirror.reset();
  }

  const std::shared_ptr<Mirroring> upstreams;
  std::unique_ptr<mirror::Mirror> mirror;
  std::unique_ptr<mirror::periodic::Periodic> periodic;
  io::TaskScope scope;
  std::optional<io::TaskScope> periodic_scope;  // Set once there is an upstream, and after the import of layouts.
};

MirrorPart::MirrorPart(node::Node& node, std::shared_ptr<Mirroring> configured)
    : upstreams(std::move(configured)), scope(node.components().ports.executor) {
  const node::Components& parts = node.components();
  const node::Ports& ports = parts.ports;
  mirror = mirror::make_mirror(
      {.registry = node.registry(),
       .catalog = node.catalog(),
       .plane = parts.plane,
       .clock = ports.clock,
       .random = ports.random,
       .log = ports.log,
       .cluster = parts.cluster,
       .pulls = &parts.pulls,
       .is_public = std::bind_front(&Mirroring::is_public, upstreams.get()),
       .lets_anonymous_take_names = std::bind_front(&Mirroring::lets_anonymous_take_names, upstreams.get()),
       .hooks = &parts.hooks,
       .space = parts.space,
       .has_completed_round = std::bind_front(has_polled_once, std::ref(node.catalog()))},
      {.secret = parts.lasting_secret});
  mirror->set_upstreams(upstreams->upstreams());
  periodic = mirror::periodic::make_periodic(
      {.copier = *mirror,
       .upstreams = [this] { return mirror->upstreams(); },
       .via = mirror->via(),
       .catalog = node.catalog(),
       .clock = ports.clock,
       .log = ports.log,
       .node = parts.id,
       .peers = parts.cluster ? mirror::periodic::responsive_peers(*parts.cluster) : nullptr,
       .maintenance = parts.maintenance,
       .last_pull = std::bind_front(&mirror::Mirror::last_pull, mirror.get()),
       .space = parts.space,
       .evicted_files = parts.evicted_files});
  parts.hooks.set(mirror->signatures());
  mirror->start(scope);
  scope.spawn("dropped caches", mirror::kinds::run_dropped_cache_job(node.catalog(), ports.log));
}

Result<void> configure_mirror_node(const config::Config& config, const SystemPorts* server, node::Options& options) {
  if (server == nullptr) return {};
  const auto upstreams = std::make_shared<Mirroring>(*server);
  upstreams->set_access(config.http);
  HANSA_RETURN_IF_ERROR(upstreams->configure(config.extensions.get<config::Sync>()));
  options.mirror_use = std::bind_front(&Mirroring::use_of, upstreams);
  options.parts.emplace_back([upstreams](node::Node& node) { return std::make_unique<MirrorPart>(node, upstreams); });
  return {};
}

std::vector<std::string> polled_repositories(const mirror::Mirror& mirror, const oci::RepositoryName& local) {
  const catalog::NameState hosted{.kind = catalog::RepositoryKind::hosted};
  std::vector<std::string> names;
  for (const mirror::RuleMatch& match : mirror::resolve_name(*mirror.upstreams(), local, hosted).reaching()) {
    names.push_back(match.upstream->client->name() + "/" + match.remote.text());
  }
  return names;
}

// The search reads all tags. It runs this often for the metric, and for each request of the status.
constexpr io::Duration stale_tags_interval = std::chrono::minutes(10);

class MirrorExtension final : public Extension {
 public:
  explicit MirrorExtension(Host& host) : host_(host), part_(node::part_of<MirrorPart>(host.node)) {
    host.services.set<mirror::Mirror*>(part_.mirror.get());
    if (history::Service* const history = host.services.get<history::Service*>()) {
      history->set_upstreams(std::bind_front(polled_repositories, std::cref(*part_.mirror)));
    }
  }

  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& /*settings*/) override {
    next_access_ = &config.http;
    return {};
  }
  void commit_logins() override { part_.upstreams->set_access(*next_access_); }
  Result<void> start(const config::Config& config, Endpoints& endpoints) override;
  Result<void> reload(const config::Config& fresh, config::Config& running) override;
  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  void apply_upstreams();
  io::Task<std::vector<std::string>> find_stale_tags();
  std::string stale_tags_problem() const;
  io::Task<Result<answers::ClusterStatus>> cluster_status();
  void export_metrics(metrics::Registry& registry) const;

  Host& host_;
  MirrorPart& part_;
  const config::Http* next_access_ = nullptr;
  decltype(Endpoints::status) inner_status_;
  mirror::kinds::StaleTagReport stale_tags_;
  std::atomic<std::size_t> stale_repositories_ = 0;
  const problems::Watch watch_{host_.log, problems::named("stale_tags"), [this] { return stale_tags_problem(); }};
  io::TaskScope tasks_{host_.loops.executor(0)};
};

Result<void> MirrorExtension::start(const config::Config& /*config*/, Endpoints& endpoints) {
  apply_upstreams();
  endpoints.registry = &part_.mirror->registry();
  inner_status_ = std::exchange(endpoints.status, [this] { return cluster_status(); });
  endpoints.routes.push_back(
      api::serve(operations::mirror_status,
                 std::bind_front(mirror_status, std::ref(host_.node.catalog()), std::cref(*part_.mirror),
                                 std::ref(*part_.periodic), std::ref(stale_tags_))));
  mirror::kinds::add_kind_routes(endpoints.routes, host_.node.catalog(), *part_.mirror,
                                 host_.node.components().maintenance);
  endpoints.routes.push_back(
      api::serve(operations::run_sync, std::bind_front(prepare_sync, std::ref(*part_.periodic))));
  endpoints.metrics.before_scrape([this, &registry = endpoints.metrics] { export_metrics(registry); });
  const auto look = [this]() -> io::Task<void> { co_await find_stale_tags(); };
  call_and_wait(tasks_.executor(), [&] { tasks_.spawn("find stale tags", io::every(stale_tags_interval, look)); });
  return {};
}

Result<void> MirrorExtension::reload(const config::Config& fresh, config::Config& running) {
  const auto& sync = fresh.extensions.get<config::Sync>();
  // The logins of the new file may be waiting for a restart.
  HANSA_RETURN_IF_ERROR(config::require_guarded_logins(sync, running.http));
  if (auto done = part_.upstreams->configure(sync); !done)
    return std::move(done).error().with_context("failed to reload the sync settings");
  running.extensions.set(sync);
  apply_upstreams();
  return {};
}

void MirrorExtension::apply_upstreams() {
  io::Executor& executor = host_.loops.executor(0);
  call_and_wait(executor, [&, &upstreams = part_.upstreams->upstreams()] {
    part_.mirror->set_upstreams(upstreams);
    if (!upstreams.empty() && !part_.periodic_scope) part_.periodic->start(part_.periodic_scope.emplace(executor));
  });
}

io::Task<std::vector<std::string>> MirrorExtension::find_stale_tags() {
  auto stale = co_await stale_tags_.read(host_.node.catalog(), part_.mirror->upstreams());
  if (!stale) co_return std::vector<std::string>();
  stale_repositories_ = stale->repositories;
  co_return std::move(stale->lines);
}

std::string MirrorExtension::stale_tags_problem() const {
  const std::size_t count = stale_repositories_;
  if (count == 0) return "";
  return format_count(count, "repository has", "repositories have") +
         " tags that no longer follow an upstream; see `hansa sync status`";
}

// A pause does not change the health, because it ends by itself.
io::Task<Result<answers::ClusterStatus>> MirrorExtension::cluster_status() {
  std::vector<std::string> stale_tags = co_await find_stale_tags();
  HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
  shown.stale_tags = std::move(stale_tags);
  const auto upstreams = part_.mirror->upstreams();
  for (const auto& upstream : *upstreams) {
    for (const std::string& pause : upstream->client->pauses()) shown.upstream_pauses.push_back(pause);
  }
  co_return shown;
}

void MirrorExtension::export_metrics(metrics::Registry& registry) const {
  std::map<std::string, UpstreamNumbers> all;
  for (const auto& [name, requests] : part_.upstreams->requests()) all[name].requests = requests;
  for (const auto& [name, counters] : part_.mirror->counters()) all[name].pulls = counters;
  for (const auto& [name, counters] : part_.periodic->counters()) all[name].periodic = counters;
  for (const auto& [name, numbers] : all) export_upstream(registry, name, numbers);
}

void add_mirror_operations(api::OpenApi& document) {
  document.add(operations::mirror_status, operations::run_sync, operations::explain_repository_kind,
               operations::set_repository_kinds, operations::resolve_stale_tags, operations::list_caches);
}

}  // namespace

extern const ExtensionType mirror_extension{.feature = &config::mirror_feature,
                                            .configure_node = configure_mirror_node,
                                            .make = make_extension<MirrorExtension>,
                                            .declare_keys = declare_mirror_keys,
                                            .check_services = check_upstreams,
                                            .add_commands = cli::add_sync_command,
                                            .add_operations = add_mirror_operations};

}  // namespace hansa::server
