// Connects extensions.pushMirrors to the routes and the metrics. A reload can change every rule.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/io/problems.h"
#include "base/strings.h"
#include "extensions/mirror/mirror.h"
#include "extensions/mirror/periodic/periodic.h"
#include "extensions/mirror/setup/registry_checks.h"
#include "extensions/push_mirror/api/operations.h"
#include "extensions/push_mirror/api/routes.h"
#include "extensions/push_mirror/purge_relay.h"
#include "extensions/push_mirror/setup/commands.h"
#include "extensions/push_mirror/setup/config.h"
#include "extensions/push_mirror/write_guard.h"
#include "host/api/admin/openapi.h"
#include "host/server/extension.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

constexpr std::chrono::seconds reported_lag = std::chrono::minutes(10);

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
          parts.maintenance.is_immutable};
}

class PushMirrorExtension final : public Extension {
 public:
  explicit PushMirrorExtension(Host& host) : host_(host) {}

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    std::ranges::move(push_mirror::routes(mirrors_, host_.node.catalog(), host_.log),
                      std::back_inserter(endpoints.routes));
    endpoints.metrics.before_scrape([this, &registry = endpoints.metrics] { export_metrics(registry); });
    host_.services.get<history::Service*>()->set_targets(purge_relay_);
    host_.node.components().hooks.add(guard_);
    return apply(config.extensions.get<config::PushMirrors>());
  }

  Result<void> reload(const config::Config& fresh, config::Config& running) override {
    const auto& settings = fresh.extensions.get<config::PushMirrors>();
    if (auto done = apply(settings); !done)
      return std::move(done).error().with_context("failed to reload the push mirrors");
    running.extensions.set(settings);
    return {};
  }

  void stop() override {
    io::asio::run_and_wait(host_.loops.executor(0), mirrors_.replace({}));
    io::asio::run_and_wait(host_.loops.executor(0), credential_fetches_.close());
  }

 private:
  mirror::Mirror& pull_mirror() const { return *host_.services.get<mirror::Mirror*>(); }

  // A rule whose settings and upstreams are unchanged keeps running.
  Result<void> apply(const config::PushMirrors& settings) {
    push_mirror::Mirrors::List wanted;
    for (const push_mirror::RuleSettings& rule : settings.rules) {
      auto mirror = mirrors_.find(rule.name);
      if (!mirror || (*mirror)->rule.settings != rule || (*mirror)->rule.upstreams != *pull_mirror().upstreams())
        mirror = make_mirror(rule);
      if (!mirror) return mirror.error();
      wanted.push_back(*std::move(mirror));
    }
    io::asio::run_and_wait(host_.loops.executor(0), mirrors_.replace(std::move(wanted)));
    return {};
  }

  Result<std::shared_ptr<push_mirror::PushMirror>> make_mirror(const push_mirror::RuleSettings& settings) {
    if (!http_) http_ = http::curl::make_client(host_.loops);
    const auto drivers =
        system_driver_ports(*http_, host_.disk, host_.clock, host_.random, host_.log, &credential_fetches_);
    HANSA_TRY(auto target, upstream::remote::TargetRegistry::make(drivers, settings.connection));
    HANSA_TRY(auto content, mirror::ContentRules::compile(settings.content, {}));
    const MutexLock lock(mutex_);
    return std::make_shared<push_mirror::PushMirror>(
        push_mirror::Rule{ports_, settings, std::move(content), std::move(target), *pull_mirror().upstreams()},
        counters_[settings.name]);
  }

  // A series cannot be removed, so those of a removed rule are 0. A new rule has none until its backlog is known.
  // Another site is responsible for the backlog of a standby, so it must raise no alert here.
  bool is_primary() const {
    return catalog::modes::primary.contains(ports_.catalog.mode().current().value_or(catalog::Mode()));
  }

  std::string problem() const {
    if (!is_primary()) return "";
    std::string names;
    const MutexLock lock(mutex_);
    for (const auto& [name, counters] : counters_) {
      const auto mirror = mirrors_.find(name);
      const auto summary = mirror ? (*mirror)->backlog.summary() : push_mirror::Summary();
      if (summary && summary->lag_seconds >= reported_lag.count()) strings::append_item(names, ", ", name);
    }
    if (names.empty()) return "";
    return "changes have not reached the push mirror " + names + " for ten minutes; see `hansa push-mirrors status`";
  }

  void export_metrics(metrics::Registry& registry) const {
    const MutexLock lock(mutex_);
    for (const auto& [name, counters] : counters_) {
      const auto mirror = mirrors_.find(name);
      const auto summary = mirror && is_primary() ? (*mirror)->backlog.summary() : push_mirror::Summary();
      if (summary) export_push_mirror(registry, name, counters, *summary);
    }
  }

  Host& host_;
  const push_mirror::Ports ports_ = push_mirror_ports(host_);
  std::unique_ptr<io::HttpClient> http_;  // Null until it is needed.
  cloud::BackgroundFetches credential_fetches_{host_.loops.executor(0)};
  mutable Mutex mutex_;
  std::map<std::string, push_mirror::Counters> counters_ HANSA_GUARDED_BY(mutex_);  // Of every rule so far.
  push_mirror::Mirrors mirrors_;
  push_mirror::PurgeRelay purge_relay_{mirrors_};
  push_mirror::WriteGuard guard_{ports_, mirrors_};
  const problems::Watch watch_{host_.log, problems::named("push_mirror_stuck"), [this] { return problem(); }};
};

void check_push_targets(const config::Config& config, ServiceChecks& checks) {
  for (const push_mirror::RuleSettings& rule : config.extensions.get<config::PushMirrors>().rules) {
    if (!check_registry(checks, rule.connection, upstream::credentials::Purpose::push)) continue;
    checks.skip("accepts pushes", "only a push can show that; `hansa push-mirrors status` reports each refusal");
  }
}

void declare_push_mirror_keys(const config::Config& config, Agreement& keys) {
  const auto& mirrors = config.extensions.get<config::PushMirrors>();
  const std::string entry = "extensions.pushMirrors.registries";
  keys.rule_of_format_1("extensions.pushMirrors",
                        mirrors.rules.empty() ? "" : rule_fingerprint(shared_push_mirror_settings(mirrors)))
      .covers("extensions.pushMirrors", {"enable"})
      .covers(entry, {"name", "url", "overwrite", "deletes", "maxDeletes", "reverseUser", "privateNamespaces"})
      .covers(entry + ".content",
              {"prefix", "destination", "stripPrefix", "tags.regex", "tags.excludeRegex", "tags.semver"});
  keys.shared(entry, {"tlsVerify"});
  keys.local("extensions.pushMirrors", {"credentialsFile"});
  keys.local(entry, {"credentialsFile", "certDir", "allowedHosts", "credentialHelper"});
  keys.local(entry, {"maxBytesPerSecond", "concurrency", "checkInterval", "responseHeaderTimeout"});
  keys.local(entry + ".oauth2CredentialHelper",
             {"tokenURL", "assertionFile", "signingFile", "grantType", "clientID", "clientSecretFile", "scopes",
              "username", "audience", "subjectTokenType", "requestedTokenType"});
}

void add_push_mirror_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(push_mirror_status, namespace_push_mirror_status, compare_push_mirror, check_push_mirror,
               resolve_push_mirror_conflicts, confirm_push_mirror_deletes, reset_push_mirror, push_mirror_arrival);
}

}  // namespace

extern const ExtensionType push_mirror_extension{.feature = &config::push_mirror_feature,
                                                 .make = make_extension<PushMirrorExtension>,
                                                 .declare_keys = declare_push_mirror_keys,
                                                 .check_services = check_push_targets,
                                                 .add_commands = cli::add_push_mirrors_command,
                                                 .add_operations = add_push_mirror_operations};

}  // namespace hansa::server
