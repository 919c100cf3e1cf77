// Connects paired sites to the catalog, the routes and the metrics. The extension has no keys.
#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "extensions/accounts/node_part.h"
#include "extensions/accounts/setup/account_service.h"
#include "extensions/namespaces/actors.h"
#include "extensions/sites/api/routes.h"
#include "extensions/sites/local_disables.h"
#include "extensions/sites/setup/commands.h"
#include "extensions/sites/state/guard.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

// The guard is a part of the node, so that it also covers the commands that work without a server.
Result<void> configure_sites_node(const config::Config&, const SystemPorts*, node::Options& options) {
  options.parts.emplace_back([](node::Node& node) {
    node.catalog().set_amendment(sites::guard_access);
    return std::make_unique<node::Part>();
  });
  return {};
}

void export_site_health(metrics::Registry& registry, const sites::Health& health) {
  registry
      .gauge("hansa_sites_healthy",
             "0 if this node fails to exchange access with a paired site or their files differ, otherwise 1")
      .set(health.problems.empty() ? 1 : 0);
  registry.gauge("hansa_sites_primary", "1 if this site is the primary of paired sites").set(health.is_primary ? 1 : 0);
  registry.gauge("hansa_sites_epoch", "The epoch of the primary site, or 0 if this site is not paired")
      .set(static_cast<double>(health.epoch));
  registry
      .gauge("hansa_sites_copy_age_seconds", "Age of this site's copy of the primary's access, or -1 without a copy")
      .set(static_cast<double>(health.copy_age_seconds.value_or(-1)));
}

class SitesExtension final : public Extension {
 public:
  explicit SitesExtension(Host& host)
      : host_(host),
        site_({host.node.metadata(), host.node.catalog(), host.clock, host.random, host.log,
               std::bind_front(&SitesExtension::http_client, this), std::bind_front(&SitesExtension::files, this),
               std::bind_front(&SitesExtension::may_be_external_user, this)}) {
    host.services.set<sites::Site*>(&site_);
    host.services.set(&login_checks_);
  }

  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& settings) override {
    add_local_disables(settings);
    next_files_ = rules_of(config);
    std::erase_if(next_files_,
                  [](const auto& rule) { return !rule.first.starts_with("http.") && rule.first != "policies"; });
    return {};
  }

  void commit_logins() override {
    const MutexLock lock(mutex_);
    files_ = std::move(next_files_);
  }

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    std::ranges::move(sites::routes(site_), std::back_inserter(endpoints.routes));
    endpoints.metrics.before_scrape(
        [this, &registry = endpoints.metrics] { export_site_health(registry, site_.health()); });
    call_and_wait(tasks_.executor(), [this] { site_.start(tasks_); });
    return {};
  }

  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  void add_local_disables(auth::AuthSettings& settings) const {
    settings.stored_users =
        std::make_shared<sites::LocalDisables>(site_, accounts::of(host_.node).reader(), settings.stored_users);
  }

  io::HttpClient& http_client() {
    if (!http_) http_ = http::curl::make_client(host_.loops);
    return *http_;
  }

  // The other sources have no list of their users.
  bool may_be_external_user(const std::string& name) const {
    const auto is_unlisted = [](const std::string& origin) {
      return origin != accounts::local_origin && origin != accounts::htpasswd_origin;
    };
    return host_.users.password_fingerprint(name) ||
           std::ranges::any_of(host_.services.get<AccountService*>()->sources().origins, is_unlisted);
  }

  sites::Files files() const {
    const MutexLock lock(mutex_);
    return files_;
  }

  Host& host_;
  std::unique_ptr<io::HttpClient> http_;  // Null until another site is called. Only the first loop uses it.
  sites::Files next_files_;               // From prepare_logins() to commit_logins().
  mutable Mutex mutex_;
  sites::Files files_ HANSA_GUARDED_BY(mutex_);
  sites::Site site_;
  namespaces::LaterLoginChecks login_checks_{std::bind_front(&SitesExtension::add_local_disables, this)};
  io::TaskScope tasks_{host_.loops.executor(0)};
};

}  // namespace

extern const ExtensionType sites_extension{.configure_node = configure_sites_node,
                                           .make = make_extension<SitesExtension>,
                                           .add_commands = cli::add_sites_command};

}  // namespace hansa::server
