// Connects namespaces to the chain, the history and the routes. It has no switch, because a node
// that ignored namespaces would serve their repositories under other rules.
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "base/strings.h"
#include "catalog/jobs/runner.h"
#include "extensions/accounts/node_part.h"
#include "extensions/accounts/setup/account_service.h"
#include "extensions/bearer/settings.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/operations.h"
#include "extensions/namespaces/owners.h"
#include "extensions/namespaces/pending.h"
#include "extensions/namespaces/robot_metrics.h"
#include "extensions/namespaces/setup/commands.h"
#include "extensions/namespaces/setup/restrictions_reader.h"
#include "extensions/namespaces/space/metrics.h"
#include "extensions/namespaces/space/report.h"
#include "extensions/namespaces/space/warnings.h"
#include "extensions/namespaces/stored_restrictions.h"
#include "extensions/policy/setup/part.h"
#include "host/api/admin/openapi.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

// SpaceService connects the account of space to the peers, the status and the metrics. Use it on the main thread.

class SpaceService {
 public:
  static std::unique_ptr<node::Part> make_part(node::Node& node);

  // REQUIRES: the node has that part. The host must outlive the service.
  explicit SpaceService(Host& host);
  void start(Endpoints& endpoints);
  const namespaces::SpaceReport& report() const { return report_; }

 private:
  io::Task<Result<answers::ClusterStatus>> status() const;
  io::Task<std::vector<std::string>> warnings_about(const std::vector<answers::Member>& members) const;

  Host& host_;
  const namespaces::SpaceReport report_;
  std::optional<namespaces::SpaceMetrics> metrics_;
  std::function<io::Task<Result<answers::ClusterStatus>>()> inner_status_;
};

struct OpenUploadsPart final : node::Part {
  explicit OpenUploadsPart(const node::Components& node) : uploads(node.service, node.cluster) {}
  void serve(cluster::PeerDispatch& dispatch) override { uploads.serve(dispatch); }

  const namespaces::OpenUploads uploads;
};

std::optional<namespaces::LimitUse> etcd_use_of(node::Node& node) {
  const auto health = node.status().metadata;
  if (!health || health->db_used == 0) return std::nullopt;
  return namespaces::LimitUse{health->db_used, health->db_limit};
}

std::unique_ptr<node::Part> SpaceService::make_part(node::Node& node) {
  return std::make_unique<OpenUploadsPart>(node.components());
}

SpaceService::SpaceService(Host& host)
    : host_(host),
      report_({.uploads = node::part_of<OpenUploadsPart>(host.node).uploads,
               .settings = *node::part_of<PolicyPart>(host.node).settings,
               .history = host.services.get<history::Service*>(),
               .etcd = std::bind_front(etcd_use_of, std::ref(host.node))}) {}

void SpaceService::start(Endpoints& endpoints) {
  inner_status_ = std::exchange(endpoints.status, [this] { return status(); });
  metrics_.emplace(endpoints.metrics, host_.node.catalog(), report_);
  endpoints.metrics.before_scrape([this] {
    const auto refreshed = metrics_->refresh();
    if (!refreshed) host_.log.warn("failed to measure the used space", {{"error", refreshed.error().message}});
  });
  if (const auto* const history = host_.services.get<history::Service*>()) {
    const auto ended = endpoints.metrics.counter("hansa_history_ended_early_total",
                                                 "Changes whose content the history gave up at a limit");
    endpoints.metrics.before_scrape(
        [history, ended] { ended.advance_to(static_cast<double>(history->changes_ended_early())); });
  }
}

// A node that cannot read its view must still report its status.
io::Task<Result<answers::ClusterStatus>> SpaceService::status() const {
  HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
  const auto space = host_.node.catalog().read(
      [&](catalog::Snapshot& view) { return report_.account_of(view, "", report_.uploads().here()); });
  if (!space) co_return shown;
  shown.space = *space;
  shown.space->warnings = co_await warnings_about(shown.members);
  co_return shown;
}

io::Task<std::vector<std::string>> SpaceService::warnings_about(const std::vector<answers::Member>& members) const {
  constexpr io::Duration limit = std::chrono::seconds(2);  // A busy pool must not delay the status.
  catalog::Catalog& catalog = host_.node.catalog();
  std::vector<std::string> warnings;
  if (const node::Options& options = host_.node.components().options; !options.bucket) {  // Its disks have only caches.
    auto account = registry::read_account(catalog, 0).value_or(registry::SpaceAccount{});
    account.keeping_most.clear();  // The status names no namespace.
    warnings = namespaces::disk_warnings(members, options.cluster ? options.cluster->min_free_space : 0, account);
  }
  auto find = [this](catalog::Snapshot& view) { return namespaces::find_nearly_used_quotas(view, report_.settings()); };
  const auto quotas = co_await io::with_deadline(limit, catalog.read(catalog::Freshness::local, io::Pool::query, find));
  if (quotas) std::ranges::move(quota_warnings(*quotas, namespaces::QuotaNames::hidden), std::back_inserter(warnings));
  co_return warnings;
}

namespaces::Claims claims_of(const config::Config& config) {
  namespaces::Claims claims;
  if (config.http.policy) claims.patterns = config.http.policy->patterns();
  for (const config::SyncRegistry& registry : config.extensions.get<config::Sync>().registries) {
    for (const std::string& path : config::paths_named_by(registry.behavior))
      claims.destinations.push_back(path + "/**");
  }
  return claims;
}

// `members` is null on a single node. This node's own record may be older than its settings, so the others are compared
// with those. Earlier releases publish only a fingerprint of the whole section.
namespaces::Issuers workload_issuers_of(const config::Config& config, const cluster::Membership* members) {
  std::set<std::string> urls;
  for (const auto& one : config.http.auth.settings.get<bearer::Settings>().workloads) urls.insert(one.issuer);
  namespaces::Issuers issuers{.urls = {urls.begin(), urls.end()}};
  if (members == nullptr) return issuers;
  static constexpr const char* bearer_rule = "http.auth.bearer";
  issuers.members_agree = [members, own = all_rules_of(config)[bearer_rule]] {
    const cluster::MemberList all = members->members();
    return !all.empty() && std::ranges::all_of(all, [&](const cluster::MemberState& member) {
      const auto theirs = member.record.settings.find(bearer_rule);
      return member.id == members->self() || (theirs != member.record.settings.end() ? theirs->second : "") == own;
    });
  };
  return issuers;
}

// The restrictions are a part of the node, because garbage collection needs them before the extensions start.
struct RestrictionsPart final : node::Part {
  RestrictionsPart(node::Node& node, std::shared_ptr<namespaces::StoredRestrictions> stored)
      : restrictions(std::move(stored)) {
    node::part_of<PolicyPart>(node).settings->set_namespaces(restrictions);
    restrictions->attach(node.catalog());
  }
  const std::shared_ptr<namespaces::StoredRestrictions> restrictions;
};

Result<void> configure_namespaces_node(const config::Config&, const SystemPorts*, node::Options& options) {
  // A stored rule holds even if this node cannot get its evidence. It then refuses pulls.
  const auto stored = std::make_shared<namespaces::StoredRestrictions>(
      std::bind_front(config::read_restrictions, config::PolicyEvidence{}));
  options.stored_retention = std::bind_front(&namespaces::StoredRestrictions::retention_of, stored);
  options.parts.emplace_back([stored](node::Node& node) { return std::make_unique<RestrictionsPart>(node, stored); });
  options.parts.emplace_back(SpaceService::make_part);
  return {};
}

constexpr const char* unsaved_robot_uses = "failed to save when robots were last used";

io::Task<void> store_last_robot_uses(namespaces::RobotUsage& usage, Logger& log) {
  constexpr io::Duration limit = std::chrono::seconds(2);
  const auto stored = co_await io::with_deadline(limit, usage.flush());
  if (!stored) log.info(unsaved_robot_uses, {{"error", stored.error().message}});
}

class NamespaceService final : public Extension {
 public:
  explicit NamespaceService(Host& host)
      : host_(host),
        robot_usage_(host.node.catalog()),
        robots_(accounts::of(host.node).reader(), robot_usage_, host.clock, host.audit),
        directory_(host.node.catalog(), accounts::of(host.node).reader(), robots_, host.log, host.audit),
        space_(host),
        ports_{.catalog = host.node.catalog(),
               .directory = directory_,
               .restrictions = *node::part_of<RestrictionsPart>(host.node).restrictions,
               .robot_usage = robot_usage_,
               .random = host.random,
               .audit = host.audit,
               .history = host.services.get<history::Service*>(),
               .configured = [this] { return configured(); },
               .maintenance = host.node.components().maintenance,
               .previews = previews_,
               .space = space_.report(),
               .hooks = host.node.components().hooks,
               .recent_pulls = host.node.components().recent_pulls,
               .pulls = host.node.components().pulls} {
    node::part_of<RestrictionsPart>(host.node).restrictions->follow(directory_);
    if (ports_.history != nullptr) ports_.history->set_owners(owners_);
    host.services.set<auth::Namespaces*>(&directory_);
  }

  // All extensions that add logins precede this one, so `settings` is complete.
  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& settings) override {
    settings.namespaces = &directory_;
    const auto& cluster = host_.node.components().cluster;
    next_issuers_ = workload_issuers_of(config, cluster ? &cluster->members : nullptr);
    settings.source_of_unbound_roles = [issuers = next_issuers_] {
      return issuers.of_unbound_roles().transform(auth::workload_source).value_or("");
    };
    next_logins_ = settings;
    next_claims_ = claims_of(config);
    next_compile_ = std::bind_front(config::read_restrictions, config::policy_evidence_of(config));
    return {};
  }

  void commit_logins() override {
    const namespaces::People people(ports_.catalog, host_.users, host_.services.get<AccountService*>()->sources(),
                                    next_issuers_);
    auto next =
        std::make_shared<const namespaces::Configured>(std::move(next_logins_), people, next_claims_, next_compile_);
    const MutexLock lock(mutex_);
    configured_ = std::move(next);
  }

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    std::ranges::move(namespaces::routes(ports_), std::back_inserter(endpoints.routes));
    space_.start(endpoints);
    robot_metrics_.emplace(endpoints.metrics, ports_.catalog, robot_usage_);
    endpoints.metrics.before_scrape([this] {
      const auto counted = robot_metrics_->refresh();
      if (!counted) host_.log.warn("failed to count the expiring robots", {{"error", counted.error().message}});
    });
    start_job({.job = jobs::named("commit-robot-uses"),
               .period = namespaces::robot_usage_interval,
               .failure = unsaved_robot_uses,
               .level = LogLevel::info},
              [this](jobs::Round&) { return robot_usage_.flush(); });
    start_job({.job = jobs::named("bind-workload-roles"),
               .period = std::chrono::seconds(1),
               .first = jobs::at_once,
               .failure = "failed to bind the roles of workloads to their issuer",
               .level = LogLevel::info},
              [this](jobs::Round&) { return bind_roles_to_issuer(); });
    if (ports_.history == nullptr) return {};
    start_job({.job = jobs::named("settle-namespaces"),
               .period = history::trim_interval(host_.node.components().options.gc.interval),
               .failure = "failed to remove a deleted namespace"},
              [this](jobs::Round&) { return namespaces::settle_pending(ports_.catalog, *ports_.history); });
    return {};
  }

  void stop() override {
    close_and_wait(tasks_.executor(), tasks_);
    io::asio::run_and_wait(tasks_.executor(), store_last_robot_uses(robot_usage_, host_.log));
  }

 private:
  void start_job(const jobs::Schedule& schedule, const jobs::Work& work) {
    call_and_wait(tasks_.executor(),
                  [&] { tasks_.spawn(schedule.job.name, jobs::run(ports_.catalog, host_.log, schedule, work)); });
  }

  // A member of an earlier release may add an unbound role at any time.
  io::Task<Result<void>> bind_roles_to_issuer() {
    HANSA_CO_TRY(auth::TablePtr table, co_await directory_.recent());
    if (table == nullptr || !table->has_unbound()) co_return {};
    std::optional<std::string> issuer = configured()->people.issuers().of_unbound_roles();
    if (!issuer) co_return {};
    co_return co_await namespaces::bind_workload_roles(ports_.catalog, std::move(table), *std::move(issuer), host_.log);
  }

  std::shared_ptr<const namespaces::Configured> configured() const {
    const MutexLock lock(mutex_);
    return configured_;
  }

  Host& host_;
  namespaces::RobotUsage robot_usage_;
  namespaces::RobotLogin robots_;
  std::optional<namespaces::RobotMetrics> robot_metrics_;
  namespaces::Directory directory_;
  io::Semaphore previews_{"previews of retention", 1};
  SpaceService space_;
  const namespaces::Ports ports_;
  namespaces::NamespaceOwners owners_;
  auth::AuthSettings next_logins_;  // From prepare_logins() to commit_logins(), like the next.
  namespaces::Claims next_claims_;
  namespaces::Issuers next_issuers_;
  namespaces::CompileRestrictions next_compile_;
  mutable Mutex mutex_;
  std::shared_ptr<const namespaces::Configured> configured_ HANSA_GUARDED_BY(mutex_);
  io::TaskScope tasks_{host_.loops.executor(0)};
};

void add_namespaces_operations(api::OpenApi& document) {
  document.add(operations::list_namespaces, operations::create_namespace, operations::get_namespace,
               operations::change_namespace, operations::delete_namespace, operations::set_namespace_member,
               operations::remove_namespace_member, operations::list_namespace_repositories,
               operations::describe_repository, operations::preview_retention, operations::apply_namespaces,
               operations::can_i);
  document.add(operations::list_robots, operations::create_robot, operations::change_robot, operations::delete_robot,
               operations::rotate_robot, operations::revoke_old_robot_secret, operations::resume_robots);
  document.add(operations::get_space, operations::prune_space, operations::get_namespace_space,
               operations::prune_namespace_space);
}

}  // namespace

extern const ExtensionType namespaces_extension{.configure_node = configure_namespaces_node,
                                                .make = make_extension<NamespaceService>,
                                                .add_commands = cli::add_namespaces_commands,
                                                .add_operations = add_namespaces_operations};

}  // namespace hansa::server
