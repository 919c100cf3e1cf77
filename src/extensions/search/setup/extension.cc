// Connects the search index and zot's extension endpoints to the server.
#include <chrono>
#include <optional>
#include <string>

#include "base/io/asio/scheduling.h"
#include "base/mutex.h"
#include "base/version.h"
#include "extensions/accounts/node_part.h"
#include "extensions/scan/setup/config.h"
#include "extensions/search/api/operations.h"
#include "extensions/search/api/routes.h"
#include "extensions/search/node_part.h"
#include "extensions/search/service.h"
#include "extensions/search/setup/commands.h"
#include "extensions/search/setup/config.h"
#include "extensions/trust/api/routes.h"
#include "extensions/trust/verifier.h"
#include "host/api/admin/openapi.h"
#include "host/api/token.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/extension.h"

namespace hansa::server {
namespace {

void add_search_metrics(metrics::Registry& registry, const search::Service& search) {
  registry.before_scrape([&registry, &search] {
    const auto gauge = [&registry](const std::string& name, auto value, const std::string& help) {
      registry.gauge(name, help).set(static_cast<double>(value));
    };
    const auto counter = [&registry](const std::string& name, auto total, const std::string& help) {
      registry.counter(name, help).advance_to(static_cast<double>(total));
    };
    const search::Statistics now = search.statistics();
    gauge("hansa_search_index_ready", now.status.state == search::Status::State::ready,
          "1 if the search index is complete and follows the catalog, otherwise 0");
    gauge("hansa_search_index_repositories", now.repositories, "Repositories in the search index");
    gauge("hansa_search_index_manifests", now.manifests, "Manifests in the search index");
    gauge("hansa_search_index_incomplete_manifests", now.incomplete_manifests,
          "Manifests whose body or configuration the search index could not read yet");
    counter("hansa_search_index_rebuilds_total", now.status.rebuilds,
            "Index files that were replaced because they were damaged, deleted or foreign");
    counter("hansa_search_queries_total", now.queries, "Queries of the search index");
    counter("hansa_search_query_seconds_total", std::chrono::duration<double>(now.query_time).count(),
            "Time that queries of the search index have run");
    counter("hansa_search_limited_queries_total", now.limited_queries,
            "Queries that exceeded a limit on time, size or concurrency");
    counter("hansa_search_late_requests_total", now.late_sessions,
            "Search requests that stopped waiting for an index that was not up to date");
  });
}

std::optional<api::search::ServerInfo::Logins> logins_of(const config::Http& http) {
  if (!http.auth.has_methods()) return std::nullopt;
  api::search::ServerInfo::Logins logins;
  logins.passwords = !http.auth.htpasswd.empty() || http.auth.local_users || http.auth.directory;
  logins.api_keys = http.auth.api_keys;
  if (http.auth.workloads || http.auth.token_server) {
    logins.bearer = api::token_service_at(http.auth.token_realm, http.auth.token_service, http.external_urls);
  }
  for (const auto& provider : http.auth.providers) logins.openid_providers[provider.key] = provider.name;
  logins.anonymous_access = http.policy && http.policy->admits_anonymous();
  return logins;
}

class SearchExtension final : public Extension {
 public:
  explicit SearchExtension(Host& host) : host_(host) {}

  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& /*settings*/) override {
    next_logins_ = logins_of(config.http);
    return {};
  }
  void commit_logins() override {
    const MutexLock lock(mutex_);
    logins_ = next_logins_;
  }
  Result<void> start(const config::Config& config, Endpoints& endpoints) override;

 private:
  api::search::ServerInfo server_info() const;

  Host& host_;
  const auth::Namespaces* const namespaces_ = host_.services.get<auth::Namespaces*>();
  std::optional<api::search::ServerInfo::Logins> next_logins_;
  mutable Mutex mutex_;
  std::optional<api::search::ServerInfo::Logins> logins_ HANSA_GUARDED_BY(mutex_);
};

api::search::ServerInfo SearchExtension::server_info() const {
  const auth::TablePtr namespaces = namespaces_ != nullptr ? namespaces_->known() : nullptr;
  const MutexLock lock(mutex_);
  auto logins = logins_;
  if (logins && namespaces && namespaces->has_public()) logins->anonymous_access = true;
  return {.version = std::string(program_version),
          .spec_version = std::string(config::spec_version),
          .extensions = {"imagetrust", "metrics", "mgmt", "scrub", "search", "sync", "ui", "userprefs"},
          .logins = std::move(logins)};
}

Result<void> SearchExtension::start(const config::Config& config, Endpoints& endpoints) {
  const auto& settings = config.extensions.get<config::Search>();
  search::Service* const service = settings.enabled ? &search::of(host_.node) : nullptr;
  if (service != nullptr) add_search_metrics(endpoints.metrics, *service);
  auto routes =
      api::search::routes({.search = service,
                           .preferences = settings.preferences ? &accounts::of(host_.node).preferences() : nullptr,
                           .verifier = host_.services.get<trust::Verifier*>(),
                           .other_endpoints = api::trust_endpoints(config.extensions.get<trust::Settings>()),
                           .server_info = [this] { return server_info(); }});
  std::ranges::move(routes, std::back_inserter(endpoints.routes));
  return {};
}

Result<void> configure_search_node(const config::Config& config, const SystemPorts* server, node::Options& options) {
  if (server == nullptr || !config.extensions.get<config::Search>().enabled) return {};
  search::add_to(options, config.extensions.get<config::Scans>().has_value(), io::asio::lower_priority);
  return {};
}

void declare_search_keys(const config::Config& config, Agreement& keys) {
  keys.rule("extensions.search", config.extensions.get<config::Search>().enabled ? "true" : "")
      .covers("extensions", {"search", "search.enable"});
}

void add_search_operations(api::OpenApi& document) {
  document.add(operations::vulnerability_overview, operations::export_vulnerabilities);
}

}  // namespace

extern const ExtensionType search_extension{.feature = &config::search_feature,
                                            .configure_node = configure_search_node,
                                            .make = make_extension<SearchExtension>,
                                            .declare_keys = declare_search_keys,
                                            .add_commands = cli::add_findings_command,
                                            .add_operations = add_search_operations};

}  // namespace hansa::server
