// Connects extensions.pushMirrors to the routes and the metrics. A reload can change every rule.
#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/crypto/digest.h"
#include "base/io/every.h"
#include "extensions/history/owners.h"
#include "extensions/mirror/mirror.h"
#include "extensions/mirror/periodic/periodic.h"
#include "extensions/push_mirror/api/routes.h"
#include "extensions/push_mirror/setup/commands.h"
#include "extensions/push_mirror/setup/config.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::server {
namespace {

void export_push_mirror(metrics::Registry& registry, const std::string& name, const push_mirror::Counters& counters,
                        const push_mirror::Summary& summary) {
  using push_mirror::State;
  const auto counter = [&](const char* metric, const char* help, std::uint64_t total) {
    registry.counter(metric, help, {{"mirror", name}}).advance_to(static_cast<double>(total));
  };
  counter("hansa_push_mirror_sent_bytes_total", "Bytes of blobs that this node sent to the target",
          counters.sent_bytes);
  counter("hansa_push_mirror_mounted_bytes_total", "Bytes of blobs that the target mounted instead",
          counters.mounted_bytes);
  counter("hansa_push_mirror_failures_total", "Attempts to replicate a tag or a referrer that failed",
          counters.failures);
  registry
      .gauge("hansa_push_mirror_lag_seconds", "Age of the oldest change that has not reached the target, or 0",
             {{"mirror", name}})
      .set(static_cast<double>(summary.lag_seconds));
  for (const State state : {State::replicated, State::pending, State::deleting, State::held, State::failed,
                            State::skipped, State::conflict}) {
    registry
        .gauge("hansa_push_mirror_items", "The cluster's tags and referrers that a rule selects, by state",
               {{"mirror", name}, {"state", std::string(to_string(state))}})
        .set(static_cast<double>(summary.of(state)));
  }
}

constexpr io::Duration pairing_poll_interval = std::chrono::milliseconds(500);
constexpr io::Duration max_wait_to_apply_rules = std::chrono::minutes(10);

// Garbage collection starts before the extensions, and also runs without a server. The pulls are unknown then.
struct PairedSitePulls final : maintenance::SitePulls {
  bool is_paired(catalog::Catalog& catalog) const override {
    const auto pairing = push_mirror::pairing_in(catalog);
    return !pairing || (*pairing && !(*pairing)->peers().empty());
  }
  io::Task<Result<void>> fetch(oci::RepositoryName repository, io::BootTime since) override {
    if (exchange == nullptr) co_return make_error(ErrorCode::unavailable, "only a running server can ask paired sites");
    co_return co_await exchange.load()->fetch(std::move(repository), since);
  }
  std::atomic<push_mirror::PullExchange*> exchange = nullptr;
};

Result<void> configure_push_mirror_node(const config::Config&, const SystemPorts*, node::Options& options) {
  options.site_pulls = std::make_shared<PairedSitePulls>();
  return {};
}

push_mirror::Ports push_mirror_ports(Host& host) {
  const node::Components& parts = host.node.components();
  return {host.node.metadata(),
          host.node.catalog(),
          parts.plane,
          host.clock,
          host.log,
          parts.id,
          parts.cluster ? mirror::periodic::responsive_peers(*parts.cluster) : nullptr,
          host.services.get<auth::Namespaces*>(),
          host.services.get<auth::ActorJudge*>()};
}

// The credential goes only to the URL of the pairing.
void add_pairing(const sites::Pairing& pairing, push_mirror::RuleSettings& rule) {
  constexpr std::size_t digits = 8;
  const sites::Member* const peer = pairing.find(rule.site);
  if (peer == nullptr || !pairing.has_credential()) return;
  const auto wanted = cloud::parse_endpoint(rule.connection.urls.front());
  const auto paired = cloud::parse_endpoint(peer->url);
  if (!wanted || !paired || *wanted != *paired) return;
  push_mirror::use_site_credential(pairing, *peer, rule.connection);
  rule.pairing = crypto::sha256_hex(rule.connection.authorization).substr(0, digits);
}

class PushMirrorExtension final : public Extension {
 public:
  explicit PushMirrorExtension(Host& host) : host_(host) {}

  Result<void> prepare_logins(const config::Config&, auth::AuthSettings& settings) override {
    settings.sites = std::make_shared<push_mirror::SiteLogin>(host_.node.catalog());
    return {};
  }

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    std::ranges::move(push_mirror::routes(mirrors_, host_.node.catalog(), host_.log),
                      std::back_inserter(endpoints.routes));
    endpoints.metrics.before_scrape([this, &registry = endpoints.metrics] { export_metrics(registry); });
    host_.services.get<history::Service*>()->set_targets(std::bind_front(&PushMirrorExtension::locations_of, this));
    std::ranges::move(push_mirror::site_routes(guard_, pulls_), std::back_inserter(endpoints.routes));
    const node::Components& parts = host_.node.components();
    parts.hooks.add(guard_);
    static_cast<PairedSitePulls&>(*parts.maintenance.site_pulls).exchange = &pulls_;
    HANSA_RETURN_IF_ERROR(wait_for_result(tasks_.executor(), apply(&config.extensions.get<config::PushMirrors>())));
    call_and_wait(tasks_.executor(), [&] {
      tasks_.spawn("follow the pulls of paired sites", pulls_.follow());
      tasks_.spawn("follow the pairing",
                   io::every(pairing_poll_interval, [this] { return apply(nullptr); },
                             {host_.log, LogLevel::warn, "failed to apply the pairing to the push mirrors"}));
    });
    return {};
  }

  Result<void> reload(const config::Config& fresh, config::Config& running) override {
    const auto& settings = fresh.extensions.get<config::PushMirrors>();
    if (auto done = wait_for_result(tasks_.executor(), apply(&settings)); !done)
      return std::move(done).error().with_context("failed to reload the push mirrors");
    running.extensions.set(settings);
    return {};
  }

  void stop() override {
    close_and_wait(tasks_.executor(), tasks_);
    io::asio::run_and_wait(host_.loops.executor(0), mirrors_.replace({}));
  }

 private:
  mirror::Mirror& pull_mirror() const { return *host_.services.get<mirror::Mirror*>(); }

  // A rule whose settings and upstreams are unchanged keeps running.
  // Without `fresh`, it applies only a change of the pairing.
  io::Task<Result<void>> apply(const config::PushMirrors* fresh) {
    HANSA_CO_TRY(const auto turn, co_await applying_.take(max_wait_to_apply_rules));
    HANSA_CO_TRY(const catalog::Revision mod, ports_.catalog.read(&catalog::Snapshot::mod_of, sites::group_key));
    if (fresh == nullptr && mod == pairing_mod_) co_return {};
    const config::PushMirrors settings = fresh != nullptr ? *fresh : settings_;
    HANSA_CO_TRY(auto wanted, co_await io::blocking(io::Pool::disk, [&] { return mirrors_for(settings); }));
    const auto names_site = [](const push_mirror::RuleSettings& rule) { return !rule.site.empty(); };
    host_.node.components().hooks.set_records_actors(mod != 0 || std::ranges::any_of(settings.rules, names_site));
    co_await mirrors_.replace(std::move(wanted));
    settings_ = settings;
    pairing_mod_ = mod;
    co_return {};
  }

  Result<std::unique_ptr<upstream::remote::TargetRegistry>> connect(const upstream::Settings& connection) {
    std::call_once(has_client_, [this] { http_ = http::curl::make_client(host_.loops); });
    const auto drivers = system_driver_ports(*http_, host_.disk, host_.clock, host_.random, host_.log);
    return upstream::remote::TargetRegistry::make(drivers, connection);
  }

  Result<push_mirror::Mirrors::List> mirrors_for(const config::PushMirrors& settings) {
    HANSA_TRY(const auto pairing, push_mirror::pairing_in(ports_.catalog));
    push_mirror::Mirrors::List wanted;
    for (push_mirror::RuleSettings rule : settings.rules) {
      if (pairing) add_pairing(*pairing, rule);
      auto mirror = mirrors_.find(rule.name);
      if (!mirror || (*mirror)->rule.settings != rule || (*mirror)->rule.upstreams != *pull_mirror().upstreams())
        mirror = make_mirror(rule);
      if (!mirror) return mirror.error();
      wanted.push_back(*std::move(mirror));
    }
    return wanted;
  }

  Result<std::shared_ptr<push_mirror::PushMirror>> make_mirror(const push_mirror::RuleSettings& settings) {
    HANSA_TRY(auto target, connect(settings.connection));
    HANSA_TRY(auto content, mirror::ContentRules::compile(settings.content, {}));
    const MutexLock lock(mutex_);
    return std::make_shared<push_mirror::PushMirror>(
        push_mirror::Rule{ports_, settings, std::move(content), std::move(target), *pull_mirror().upstreams(),
                          &pull_mirror()},
        counters_[settings.name]);
  }

  std::vector<std::string> locations_of(const oci::RepositoryName& repository) const {
    std::vector<std::string> locations;
    for (const auto& mirror : mirrors_.all()) {
      const auto destination = mirror->rule.destination(repository);
      if (destination) locations.push_back(mirror->rule.target->location(*destination));
    }
    return locations;
  }

  // A series cannot be removed, so those of a removed rule are 0. A new rule has none until its backlog is known.
  void export_metrics(metrics::Registry& registry) const {
    const MutexLock lock(mutex_);
    for (const auto& [name, counters] : counters_) {
      const auto mirror = mirrors_.find(name);
      const auto summary = mirror ? (*mirror)->backlog.summary() : push_mirror::Summary();
      if (summary) export_push_mirror(registry, name, counters, *summary);
    }
  }

  Host& host_;
  const push_mirror::Ports ports_ = push_mirror_ports(host_);
  std::once_flag has_client_;
  std::unique_ptr<io::HttpClient> http_;  // Null until it is needed.
  mutable Mutex mutex_;
  std::map<std::string, push_mirror::Counters> counters_ HANSA_GUARDED_BY(mutex_);  // Of every rule so far.
  push_mirror::Mirrors mirrors_;
  push_mirror::WriteGuard guard_{ports_, mirrors_, host_.node.components().maintenance};
  push_mirror::PullExchange pulls_{ports_, host_.node.components().pulls,
                                   std::bind_front(&PushMirrorExtension::connect, this)};
  io::Semaphore applying_{"changes of the push mirrors", 1};  // It protects the next two.
  config::PushMirrors settings_;
  catalog::Revision pairing_mod_ = 0;
  io::TaskScope tasks_{host_.loops.executor(0)};
};

void add_push_mirror_rules(const config::Config& config, Rules& rules) {
  const auto& mirrors = config.extensions.get<config::PushMirrors>();
  rules["extensions.pushMirrors"] = mirrors.rules.empty() ? "" : rule_fingerprint(shared_push_mirror_settings(mirrors));
}

}  // namespace

extern const ExtensionType push_mirror_extension{.feature = &config::push_mirror_feature,
                                                 .configure_node = configure_push_mirror_node,
                                                 .make = make_extension<PushMirrorExtension>,
                                                 .add_rules = add_push_mirror_rules,
                                                 .add_commands = cli::add_push_mirrors_command};

}  // namespace hansa::server
