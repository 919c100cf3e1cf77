#include "cluster/placement/replica_setting.h"

#include <chrono>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "catalog/placement/placement.h"
#include "catalog/plan/placement_plan.h"
#include "cluster/placement/replicas_text.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration replica_setting_interval = std::chrono::seconds(2);

std::optional<std::uint64_t> own_replicas(const catalog::Member& node) {
  const auto setting = node.record.settings.find(std::string(replicas_rule));
  return setting == node.record.settings.end() ? std::nullopt : parse_replicas(setting->second);
}

// Returns the configured number if the layout has another.
Result<std::optional<std::uint64_t>> pending_replicas(catalog::Snapshot& view) {
  HANSA_TRY(const auto nodes, view.nodes());
  HANSA_TRY(const auto layout, view.layout());
  auto configured = configured_replicas(nodes);
  if (!layout || configured == layout->record.replicas) configured.reset();
  return configured;
}

// The first members of a new cluster are configured before the others exist, so too few members are not an error here.
Result<catalog::Plan> plan_configured_replicas(const catalog::Planning& planning) {
  HANSA_TRY(const auto pending, pending_replicas(planning.view));
  if (!pending) return catalog::Plan{};
  return catalog::plan_set_replicas(planning, *pending, catalog::TooFewMembers::accept);
}

Result<catalog::Plan> plan_commanded_replicas(const catalog::Planning& planning, std::uint64_t replicas) {
  HANSA_TRY(const auto nodes, planning.view.nodes());
  if (const auto configured = configured_replicas(nodes); configured && *configured != replicas) {
    return make_error(ErrorCode::precondition, "all members have cluster.replicas: " + replicas_text(*configured) +
                                                   " in their configuration; change it there, or remove it");
  }
  // The files would otherwise undo the command as soon as the members without the key have left.
  for (const catalog::Member& node : nodes) {
    const auto own = node.record.state == catalog::NodeState::gone ? std::nullopt : own_replicas(node);
    if (!own || *own == replicas) continue;
    return make_error(ErrorCode::precondition, "member " + node.id + " has cluster.replicas: " + replicas_text(*own) +
                                                   " in its configuration; change it there, or remove it");
  }
  return catalog::plan_set_replicas(planning, replicas);
}

}  // namespace

std::optional<std::uint64_t> configured_replicas(const std::vector<catalog::Member>& nodes) {
  std::optional<std::uint64_t> agreed;
  for (const catalog::Member& node : nodes) {
    if (node.record.state == catalog::NodeState::gone) continue;
    const auto own = own_replicas(node);
    if (!own || (agreed && agreed != own)) return std::nullopt;
    agreed = own;
  }
  return agreed;
}

void ReplicaSetting::follow_configuration(io::TaskScope& scope) {
  if (std::exchange(following_, true)) return;
  const jobs::Schedule schedule{.job = jobs::named("apply-replicas"),
                                .period = replica_setting_interval,
                                .first = jobs::at_once,
                                .failure = "failed to apply cluster.replicas; retrying"};
  scope.spawn("apply cluster.replicas", jobs::run(catalog_, log_, schedule, [this](jobs::Round&) { return round(); }));
}

std::string ReplicaSetting::problem() const {
  const MutexLock guard(mutex_);
  return problem_;
}

// A refusal concerns the whole cluster, so the status reports it at once instead of as a failure of this member's job.
io::Task<Result<void>> ReplicaSetting::round() {
  const auto applied = co_await apply_configured();
  const bool refused = !applied && applied.error().code == ErrorCode::precondition;
  const MutexLock guard(mutex_);
  problem_ = refused ? "cluster.replicas is not in effect: " + applied.error().message : "";
  co_return refused ? Result<void>() : applied;
}

io::Task<Result<void>> ReplicaSetting::apply_configured() {
  HANSA_CO_TRY(const auto pending, catalog_.read(pending_replicas));
  if (!pending) co_return {};
  catalog::Planner plan = plan_configured_replicas;
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan)));
  log_.info("applied the configured number of replicas", {{"replicas", replicas_text(*pending)}});
  co_return {};
}

io::Task<Result<std::string>> ReplicaSetting::set(std::uint64_t replicas) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  catalog::Planner plan = [replicas](const catalog::Planning& planning) {
    return plan_commanded_replicas(planning, replicas);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan)));
  std::string answer = "each blob is now assigned to " + replicas_text(replicas) +
                       " members; `hansa cluster status` shows how far they have rebalanced";
  HANSA_CO_TRY(const auto layout, catalog_.read(&catalog::Snapshot::layout));
  if (!layout) co_return answer;
  for (const std::string& problem : catalog::placement_problems(layout->record)) answer += ". Note: " + problem;
  co_return answer;
}

}  // namespace hansa::cluster
