// Connects paired sites to the catalog, the routes and the metrics. The extension has no configuration keys.
#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

#include "base/io/problems.h"
#include "extensions/accounts/node_part.h"
#include "extensions/mirror/mirror.h"
#include "extensions/sites/api/operations.h"
#include "extensions/sites/api/routes.h"
#include "extensions/sites/setup/commands.h"
#include "extensions/sites/setup/compared_settings.h"
#include "extensions/sites/state/guard.h"
#include "host/api/admin/openapi.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "net/http/curl/client.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::server {
namespace {

// The guard is a part of the node, so that it also covers the commands that work without a server.
class SiteGuard final : public node::Part {
 public:
  explicit SiteGuard(catalog::Catalog& catalog) {
    catalog.mode().set_role_reader(sites::read_role);
    catalog.set_site_guard(sites::guard_changes);
  }
};

// Garbage collection starts before the extensions, and also runs without a server. The pulls are unknown then.
struct PairedSitePulls final : maintenance::SitePulls {
  bool is_paired(catalog::Catalog& catalog) const override {
    const auto pairing = catalog.read(sites::read_pairing);
    return !pairing || (*pairing && (*pairing)->group.members.size() > 1);
  }
  io::Task<Result<void>> fetch(oci::RepositoryName repository, io::BootTime since) override {
    if (exchange == nullptr) co_return make_error(ErrorCode::unavailable, "only a running server can ask paired sites");
    co_return co_await exchange.load()->fetch(std::move(repository), since);
  }
  std::atomic<sites::PullExchange*> exchange = nullptr;
};

Result<void> configure_sites_node(const config::Config&, const SystemPorts*, node::Options& options) {
  options.parts.emplace_back([](node::Node& node) { return std::make_unique<SiteGuard>(node.catalog()); });
  options.site_pulls = std::make_shared<PairedSitePulls>();
  return {};
}

void export_site_status(metrics::Registry& registry, const answers::SiteStatus& status) {
  const auto& age = status.copy_age_seconds;
  registry.gauge("hansa_sites_healthy", "0 if `hansa sites status` reports a problem at this node, otherwise 1")
      .set(status.healthy ? 1 : 0);
  registry.gauge("hansa_sites_primary", "1 if this site is the primary of paired sites")
      .set(status.role == "primary" ? 1 : 0);
  registry.gauge("hansa_sites_epoch", "The epoch of the primary site, or 0 if this site is not paired")
      .set(static_cast<double>(status.epoch));
  registry.gauge("hansa_sites_copy_age_seconds", "Age of this site's copy of the primary, or -1 without a copy")
      .set(age ? static_cast<double>(*age) : -1);
}

sites::Damage damage_of(node::Node& node) {
  const node::Status status = node.status();
  return {status.corrupt_blobs + status.missing_blobs + status.repair.unobtainable, status.since_scrub};
}

bool caches_any_name(const mirror::Mirror* rules) {
  return rules != nullptr && std::ranges::any_of(*rules->upstreams(), [](const auto& rule) {
           return rule->settings.on_demand && !mirror::is_periodic(*rule) && rule->rules.has_unnamed_content();
         });
}

// Returns the status of a cluster whose members all refuse clients for this reason.
answers::ClusterStatus as_closed(answers::ClusterStatus status, const std::string& reason) {
  status.health = "down";
  status.degraded.push_back("this node " + reason);
  for (answers::Member& member : status.members) {
    if (member.ready != true) continue;
    member.ready = false;
    member.unready_reason = reason;
  }
  return status;
}

class SitesExtension final : public Extension {
 public:
  explicit SitesExtension(Host& host)
      : host_(host),
        site_({host.node.metadata(), host.node.catalog(), host.node.components().plane, accounts::of(host.node),
               *host.services.get<history::Service*>(), host.clock, host.random, host.log,
               std::bind_front(&SitesExtension::http_client, this),
               std::bind_front(&SitesExtension::compared_settings, this),
               std::bind_front(damage_of, std::ref(host.node)),
               std::bind_front(caches_any_name, host.services.get<mirror::Mirror*>())}) {}

  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings&) override {
    next_settings_ = settings_compared_by_sites(config);
    return {};
  }

  void commit_logins() override {
    const MutexLock lock(mutex_);
    settings_ = std::move(next_settings_);
  }

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    sites::add_admin_routes(site_, endpoints.routes);
    sites::add_site_routes(site_, pulls_, endpoints.routes);
    endpoints.closed_reason = [this] { return site_.closed_reason(); };
    inner_status_ = std::exchange(endpoints.status, [this] { return cluster_status(); });
    endpoints.metrics.before_scrape(
        [this, &registry = endpoints.metrics] { export_site_status(registry, site_.last_status()); });
    static_cast<PairedSitePulls&>(*host_.node.components().maintenance.site_pulls).exchange = &pulls_;
    call_and_wait(tasks_.executor(), [this] { tasks_.spawn("follow the pulls of paired sites", pulls_.follow()); });
    return wait_for_result(tasks_.executor(), site_.start(tasks_));
  }

  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  io::Task<Result<answers::ClusterStatus>> cluster_status() const {
    HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
    const std::string reason = site_.closed_reason();
    co_return reason.empty() ? shown : as_closed(shown, reason);
  }

  // Such a primary takes changes although it may have been replaced.
  std::string unconfirmed_primary() const {
    const auto mode = host_.node.catalog().mode().current();
    if (!mode || mode->role != catalog::SiteRole::unconfirmed) return "";
    return "no standby has answered since this node started; if another site was promoted, stop this one, and "
           "otherwise run `hansa sites promote` here";
  }

  io::HttpClient& http_client() {
    std::call_once(has_client_, [this] { http_ = http::curl::make_client(host_.loops); });
    return *http_;
  }

  sites::ComparedSettings compared_settings() const {
    const MutexLock lock(mutex_);
    return settings_;
  }

  Host& host_;
  std::function<io::Task<Result<answers::ClusterStatus>>()> inner_status_;
  std::once_flag has_client_;
  std::unique_ptr<io::HttpClient> http_;   // Null until another site is called.
  sites::ComparedSettings next_settings_;  // From prepare_logins() to commit_logins().
  mutable Mutex mutex_;
  sites::ComparedSettings settings_ HANSA_GUARDED_BY(mutex_);
  sites::Site site_;
  sites::PullExchange pulls_{site_.ports(), site_.links(), host_.node.components().pulls};
  const problems::Watch watch_{host_.log, problems::named("unconfirmed_primary"),
                               [this] { return unconfirmed_primary(); }};
  io::TaskScope tasks_{host_.loops.executor(0)};
};

void add_sites_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(site_status, compare_sites, wait_for_sites, invite_site, join_sites, allow_caches_at_sites, unpair_site,
               promote_site, rejoin_sites);
}

}  // namespace

extern const ExtensionType sites_extension{.configure_node = configure_sites_node,
                                           .make = make_extension<SitesExtension>,
                                           .add_commands = cli::add_sites_command,
                                           .add_operations = add_sites_operations};

}  // namespace hansa::server
