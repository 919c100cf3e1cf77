// Connects a store node to its cache nodes: the gateway, `hansa cache`, the status and the metrics.
#include <fmt/core.h>

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/json.h"
#include "catalog/jobs/runner.h"
#include "cluster/status/avoided_peers.h"
#include "extensions/accounts/cache_credentials.h"
#include "extensions/accounts/node_part.h"
#include "extensions/accounts/times.h"
#include "extensions/cache/gateway/gateway.h"
#include "extensions/cache/gateway/site_monitor.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/setup/cache_application.h"
#include "extensions/cache/setup/commands.h"
#include "extensions/cache/setup/config.h"
#include "extensions/cache/setup/operations.h"
#include "host/api/admin/openapi.h"
#include "host/api/admin/serve.h"
#include "host/bootstrap/own_address.h"
#include "host/node/components.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

constexpr const char* roster_verb = "cache.roster";
constexpr const char* check_verb = "cache.check";

struct RosterPart final : node::Part {
  explicit RosterPart(const node::Components& node) : roster(node.ports.clock, node.cluster, roster_verb) {}
  void serve(cluster::PeerDispatch& dispatch) override {
    dispatch.on(roster_verb, [this](io::NodeId, io::PeerRequest request) { return roster.serve(std::move(request)); });
  }

  cache::SharedRoster roster;
};

struct SuspectsPart final : node::Part {
  SuspectsPart(catalog::Catalog& catalog, const node::Components& node)
      : suspects({catalog, node.plane, node.cluster, node.ports.clock, node.ports.log}, node.id, check_verb),
        scope(node.ports.executor) {}
  void serve(cluster::PeerDispatch& dispatch) override {
    dispatch.on(check_verb, [this](io::NodeId, io::PeerRequest request) { return suspects.serve(std::move(request)); });
  }
  io::Task<Result<void>> start() override {
    scope.spawn("check suspect copies", suspects.run());
    co_return {};
  }
  io::Task<void> stop() override { return scope.close(); }

  cache::SuspectCopies suspects;
  io::TaskScope scope;
};

Result<void> configure_cache_node(const config::Config&, const SystemPorts*, node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<RosterPart>(node.components()); });
  options.parts.emplace_back(
      [](node::Node& node) { return std::make_unique<SuspectsPart>(node.catalog(), node.components()); });
  return {};
}

struct CacheRoutePorts {
  accounts::CacheCredentials& credentials;
  std::function<std::vector<std::string>()> default_servers;  // Without `urls` and http.externalUrl. May block.
};

answers::CacheCredential describe_cache_credential(const accounts::CacheCredentialRecord& record) {
  return {.id = record.id,
          .site = record.site,
          .trusted = record.trusted,
          .suspended = record.suspended,
          .created_at = accounts::format_time(record.created_ms)};
}

api::Reply<answers::CacheCredential> create_cache_credential(CacheRoutePorts ports, api::AdminCall& call,
                                                             requests::NewCacheCredential request) {
  std::vector<std::string>& urls = request.urls;
  if (urls.empty() && !call.credentials.external_url.empty()) urls.push_back(call.credentials.external_url);
  if (urls.empty()) urls = co_await io::blocking(io::Pool::names, ports.default_servers);
  auto servers = cache::parse_join_servers(urls);
  if (!servers) co_return std::move(servers).error().with_context("name the store nodes with --url");
  HANSA_CO_TRY(auto created, co_await ports.credentials.create(request.site, request.trusted));
  call.audit("cache_credential_created", created.record.id, request.site + (request.trusted ? ", trusted" : ""));
  answers::CacheCredential answer = describe_cache_credential(created.record);
  answer.join = to_string(cache::JoinUrl{*std::move(servers), std::move(created.credential)});
  co_return answer;
}

api::Reply<answers::CacheCredentialList> list_cache_credentials(CacheRoutePorts ports, api::AdminCall& /*call*/) {
  HANSA_CO_TRY(const auto records, co_await ports.credentials.list());
  answers::CacheCredentialList answer;
  for (const auto& record : records) answer.credentials.push_back(describe_cache_credential(record));
  co_return answer;
}

api::Reply<answers::RevokedCacheCredential> revoke_cache_credential(CacheRoutePorts ports, api::AdminCall& call,
                                                                    requests::OneCacheCredential request) {
  HANSA_CO_RETURN_IF_ERROR(co_await ports.credentials.revoke(request.id));
  call.audit("cache_credential_revoked", request.id);
  co_return answers::RevokedCacheCredential{.id = request.id};
}

void add_cache_routes(std::vector<api::Route>& routes, const CacheRoutePorts& ports) {
  routes.push_back(api::serve(operations::create_cache_credential, std::bind_front(create_cache_credential, ports)));
  routes.push_back(api::serve(operations::list_cache_credentials, std::bind_front(list_cache_credentials, ports)));
  routes.push_back(api::serve(operations::revoke_cache_credential, std::bind_front(revoke_cache_credential, ports)));
}

void add_cache_operations(api::OpenApi& document) {
  document.add(operations::create_cache_credential, operations::list_cache_credentials,
               operations::revoke_cache_credential);
}

// Returns one sentence for each site and type of problem, because hundreds of nodes may have the same one.
std::vector<std::string> describe_cache_problems(const std::vector<answers::CacheNode>& nodes) {
  std::map<std::pair<std::string, std::string>, std::vector<const answers::CacheNode*>> affected;
  for (const answers::CacheNode& node : nodes) {
    for (const auto& [name, text] : node.problems) affected[{node.site, name}].push_back(&node);
  }
  std::vector<std::string> sentences;
  for (const auto& [key, group] : affected) {
    const auto& [site, name] = key;
    std::string sentence =
        fmt::format("cache node {} of the site {} {}", group[0]->url, site, group[0]->problems.at(name));
    if (group.size() > 1) sentence += fmt::format(" ({} nodes of the site have the problem {})", group.size(), name);
    sentences.push_back(std::move(sentence));
  }
  return sentences;
}

class CacheExtension final : public Extension {
 public:
  explicit CacheExtension(Host& host) : host_(host), roster_(node::part_of<RosterPart>(host.node).roster) {}

  Result<void> start(const config::Config& config, Endpoints& endpoints) override;
  Result<void> reload(const config::Config& /*fresh*/, config::Config& /*running*/) override {
    return read_client_authority();
  }
  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  void watch_sites();
  void add_metrics(metrics::Registry& registry);
  // Returns Node::cluster_status(), with the cache nodes and their problems if there are credentials for any.
  // Thread-safe.
  io::Task<Result<answers::ClusterStatus>> cluster_status();
  Result<void> read_client_authority();
  std::vector<std::string> default_servers() const;

  Host& host_;
  cache::SharedRoster& roster_;
  std::optional<cache::Gateway> gateway_;
  std::string client_ca_;  // The path in http.tls.cacert, or empty.
  std::function<std::string()> own_url_;
  std::function<io::Task<Result<answers::ClusterStatus>>()> inner_status_;
  cache::SiteMonitor monitor_{accounts::of(host_.node).cache_credentials(), roster_, host_.clock, host_.log};
  io::TaskScope tasks_{host_.loops.executor(0)};
};

// A cache node learns of the other members from any one of them.
constexpr std::size_t members_in_join_url = 3;

Result<void> CacheExtension::start(const config::Config& config, Endpoints& endpoints) {
  node::Node& node = host_.node;
  own_url_ = [config] { return own_address(config, config.http.port, bootstrap::network_facts()).url; };
  if (config.http.tls) client_ca_ = config.http.tls->client_ca;
  gateway_.emplace(cache::Gateway::Ports{accounts::of(node).cache_credentials(), *endpoints.registry, roster_,
                                         node::part_of<SuspectsPart>(node).suspects, host_.clock},
                   cache::Gateway::Options{.secret = node.secret()});
  endpoints.filters.emplace_back([this](http::Handler api) { return gateway_->before(std::move(api)); });
  inner_status_ = std::exchange(endpoints.status, [this] { return cluster_status(); });
  add_cache_routes(endpoints.routes, {accounts::of(node).cache_credentials(), [this] { return default_servers(); }});
  add_metrics(endpoints.metrics);
  call_and_wait(tasks_.executor(), [this] { watch_sites(); });
  return read_client_authority();
}

void CacheExtension::watch_sites() {
  const jobs::Schedule schedule{.job = jobs::named("watch-cache-sites"),
                                .period = cache::heartbeat_interval,
                                .failure = "failed to record which sites have cache nodes"};
  const jobs::Work check = [this](jobs::Round&) { return monitor_.check(); };
  tasks_.spawn(schedule.job.name, jobs::run(host_.node.catalog(), host_.log, schedule, check));
}

Result<void> CacheExtension::read_client_authority() {
  HANSA_TRY(std::string fingerprint, client_authority(host_.disk, client_ca_));
  gateway_->set_client_authority(std::move(fingerprint));
  return {};
}

std::vector<std::string> CacheExtension::default_servers() const {
  std::vector<std::string> urls;
  if (const auto& cluster = host_.node.components().cluster) {
    for (const auto members = cluster->members.members(); const cluster::MemberState& member : members) {
      const std::string& url = member.record.addresses.client;
      if (member.alive && !url.empty() && urls.size() < members_in_join_url) urls.push_back(url);
    }
  }
  if (urls.empty()) urls.push_back(own_url_());
  return urls;
}

void CacheExtension::add_metrics(metrics::Registry& registry) {
  registry.before_scrape([this, &registry] {
    registry.counter("hansa_cache_gateway_sent_bytes_total", "Bytes of blobs that cache nodes fetched with grants")
        .advance_to(static_cast<double>(gateway_->sent_bytes()));
    registry.counter("hansa_cache_gateway_refusals_total", "Requests with a wrong or revoked cache credential")
        .advance_to(static_cast<double>(gateway_->refused_credentials()));
  });
}

io::Task<Result<answers::ClusterStatus>> CacheExtension::cluster_status() {
  HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
  if (!accounts::of(host_.node).cache_credentials().any().value_or(false)) co_return shown;
  std::vector<cache::Report> reports = co_await roster_.list();
  std::vector<cache::Report> running;
  std::map<std::string, io::Avoidances> by_node;
  for (cache::Report& report : reports) {
    if (report.silent_seconds > 0) {
      shown.missing_cache_nodes.push_back({report.site, report.url, report.silent_seconds});
    } else {
      by_node[report.url].merge(report.avoided);
      running.push_back(std::move(report));
    }
  }
  for (auto& entry : cluster::describe_avoidances(by_node)) shown.avoided_peers.push_back(std::move(entry));
  shown.cache_nodes = read_answer<std::vector<answers::CacheNode>>(parse_json(cache::reports_json(running)));
  for (std::string& sentence : describe_cache_problems(*shown.cache_nodes)) {
    shown.degraded.push_back(std::move(sentence));
    if (shown.health == "healthy") shown.health = "degraded";
  }
  co_return shown;
}

void declare_cache_keys(const config::Config&, Agreement& keys) {
  // A cache node is not a member.
  keys.local("", {"role"});
  keys.local("cache",
             {"join", "url", "cacert", "peerName", "peerCacert", "minFreeSpace", "discoverStores", "stopDelay"});
}

}  // namespace

extern const ExtensionType cache_extension{.feature = &config::cache_feature,
                                           .configure_node = configure_cache_node,
                                           .make = make_extension<CacheExtension>,
                                           .declare_keys = declare_cache_keys,
                                           .add_commands = cli::add_cache_command,
                                           .add_operations = add_cache_operations};

}  // namespace hansa::server
