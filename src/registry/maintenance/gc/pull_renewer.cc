#include "registry/maintenance/gc/pull_renewer.h"

#include <algorithm>
#include <optional>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "catalog/query/reachability.h"

namespace hansa::maintenance {
namespace {

constexpr io::Duration longest_renewal_pause = std::chrono::seconds(5);
constexpr int renewals_per_grace = 4;
constexpr std::size_t pulls_per_snapshot = 500;  // Keeps each read transaction short (T7).

}  // namespace

io::Task<void> PullRenewer::run() {
  return jobs::run(deps_.catalog, deps_.log,
                   {.job = jobs::named("protect-pulled"),
                    .period = std::min(tick_length(options_) / 2, longest_renewal_pause),
                    .failure = "failed to protect recently pulled manifests from garbage collection; retrying",
                    .level = LogLevel::debug},
                   [this](jobs::Round&) { return renew_due(); });
}

io::Task<Result<void>> PullRenewer::renew_due() {
  if (deps_.pulls.empty()) co_return {};
  auto query = [this] { return find_due(); };
  HANSA_CO_TRY(const auto due, co_await io::blocking(io::Pool::metadata, std::move(query)));
  for (const Pull& pull : due) {
    catalog::Planner plan = [&pull](const catalog::Planning& planning) {
      return plan_renew_manifest(planning, pull.repository, pull.digest);
    };
    auto renewed = co_await deps_.catalog.submit(std::move(plan));
    if (!renewed && renewed.error().code != ErrorCode::not_found) co_return renewed.error();
    deps_.pulls.forget(pull);
  }
  co_return {};
}

Result<std::vector<PullRenewer::Pull>> PullRenewer::find_due() {
  const catalog::TickNumber tick = deps_.catalog.newest_tick();
  std::vector<Pull> due;
  WaitingPulls still_waiting;
  std::optional<catalog::Snapshot> view;
  std::size_t examined = 0;
  for (Pull& pull : deps_.pulls.list()) {
    auto key = std::pair(pull.repository, pull.digest);
    const auto before = waiting_.find(key);
    const bool same_pull = before != waiting_.end() && before->second.last_pull == pull.last_pull;
    Waiting state = same_pull ? before->second : Waiting{.last_pull = pull.last_pull};
    Step step = Step::wait;
    if (!same_pull || state.tick != tick) {
      if (examined++ % pulls_per_snapshot == 0) {
        view.reset();
        HANSA_TRY(auto fresh, deps_.catalog.snapshot());
        view.emplace(std::move(fresh));
      }
      HANSA_TRY(step, next_step(*view, pull, state));
      state.tick = tick;
    }
    switch (step) {
      case Step::forget: deps_.pulls.forget(pull); break;
      case Step::wait: still_waiting.emplace(std::move(key), state); break;
      case Step::renew: due.push_back(std::move(pull)); break;
    }
  }
  waiting_ = std::move(still_waiting);
  return due;
}

Result<PullRenewer::Step> PullRenewer::next_step(catalog::Snapshot& view, const Pull& pull, Waiting& state) const {
  HANSA_TRY(const RepositoryRetention retention, options_.retention_of(pull.repository));
  const RetentionPolicy* policy = retention.policy.get();
  if (policy != nullptr && !policy->delete_untagged && !policy->delete_referrers && !policy->referrers_follow_subject)
    return Step::forget;
  // A manifest gets a full grace period when the last tag that keeps it goes.
  HANSA_TRY(const bool kept, catalog::Reachability(view).tag_keeps_manifest(pull.repository, pull.digest));
  if (kept) return Step::forget;
  HANSA_TRY(const auto manifest, view.manifest(pull.repository, pull.digest));
  if (!manifest) return Step::forget;
  if (state.mod != 0 && state.mod != manifest->mod) return Step::forget;  // It was rewritten after the pull.
  state.mod = manifest->mod;
  HANSA_TRY(const std::uint64_t ticks, view.age(manifest->mod));
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(manifest->mod));
  const bool old =
      std::chrono::milliseconds(age_ms) >= options_.of(pull.repository).untagged_grace / renewals_per_grace;
  return old && ticks >= catalog::renew_age ? Step::renew : Step::wait;
}

}  // namespace hansa::maintenance
