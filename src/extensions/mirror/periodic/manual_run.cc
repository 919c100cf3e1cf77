#include "extensions/mirror/periodic/manual_run.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "catalog/jobs/parallel.h"
#include "extensions/mirror/periodic/repository_sync.h"
#include "extensions/mirror/periodic/rounds.h"

namespace hansa::mirror::periodic {
namespace {

Error bad_target(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

// Syncs the whole upstream, and records that as a round. `weight` is its part of the run.
io::Task<Result<Tally>> run_upstream(const Ports& ports, CounterTable& counters,
                                     std::shared_ptr<const Upstream> upstream, Watch& watch, double weight) {
  RoundReport report{.number = std::nullopt, .started_ms = to_ms(ports.clock.wall().time_since_epoch())};
  RepositorySync sync(ports, counters, upstream, &watch);
  HANSA_CO_TRY(const Listing listing, co_await sync.list_repositories());
  report.common = listing.failure;
  watch.repository_weight = weight / static_cast<double>(std::max<std::size_t>(1, listing.names.size()));
  const jobs::Step step = [&](std::size_t index) -> io::Task<Result<void>> {
    HANSA_CO_TRY(const Tally one, co_await sync.sync(listing.names[index]));
    report.common.add(one);
    co_return Result<void>{};
  };
  HANSA_CO_CHECK(co_await jobs::run_parallel(listing.names.size(), concurrent_repositories, step));
  const catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_report(planning, round_key(*upstream), upstream->settings.poll_interval, report);
  };
  const auto recorded = co_await ports.catalog.submit(planner);
  if (!recorded) {
    HANSA_CO_TRY(const Tally failure, sync.failure("the record of the round", recorded.error()));
    report.common.add(failure);
  }
  co_return report.common;
}

// Syncs a local repository from the first upstream that has it. A tag may come from a later one.
io::Task<Result<Tally>> run_repository(const Ports& ports, CounterTable& counters, const Upstreams& upstreams,
                                       std::string target, Watch& watch) {
  const std::size_t colon = target.find(':');
  const auto local = oci::RepositoryName::parse(target.substr(0, colon));
  const auto tag = oci::Tag::parse(colon == std::string::npos ? "" : target.substr(colon + 1));
  if (!local || (colon != std::string::npos && !tag)) {
    co_return bad_target("\"" + target + "\" is neither an upstream nor a repository; see hansa sync status");
  }
  std::optional<RepositorySync> sync;
  std::optional<Error> refusal;
  for (const auto& upstream : upstreams) {
    const std::optional<oci::RepositoryName> remote = upstream->rules.upstream_name(*local);
    if (!remote || (!upstream->settings.on_demand && !is_periodic(*upstream))) continue;
    sync.emplace(ports, counters, upstream, &watch);
    auto listed = co_await sync->list_tags(*remote);
    if (!listed) {
      refusal = listed.error();
      if (refusal->code != ErrorCode::not_found && refusal->code != ErrorCode::denied) break;
    } else if (!tag) {
      co_return co_await sync->sync_listed(*remote, *local, std::move(*listed));
    } else if (std::ranges::binary_search(*listed, *tag)) {
      auto all = std::make_shared<const std::vector<oci::Tag>>(std::move(*listed));
      HANSA_CO_TRY(Tally tally, co_await sync->sync_tag(*remote, *local, *tag, std::move(all), 1));
      tally.repositories = 1;
      co_return tally;
    } else {
      refusal = make_error(ErrorCode::not_found, "the upstream " + upstream->client->name() + " has no such tag");
    }
  }
  if (refusal) co_return sync->failure(target, *refusal);
  co_return bad_target("\"" + target +
                       "\" is not the name of an upstream, and no content rule maps it; name a "
                       "repository as in this registry, including the rule's destination");
}

}  // namespace

io::Task<Result<Tally>> run_target(const Ports& ports, CounterTable& counters, std::string target,
                                   RunObserver observer) {
  const std::shared_ptr<const Upstreams> all = ports.upstreams();
  if (!all || all->empty()) co_return bad_target("no upstream is configured; see extensions.sync");
  Watch watch{.observer = std::move(observer)};
  Upstreams chosen;
  for (const auto& upstream : *all) {
    if (target.empty() || upstream->client->name() == target) chosen.push_back(upstream);
  }
  if (chosen.empty()) co_return co_await run_repository(ports, counters, *all, std::move(target), watch);
  // The rules of a pull-through cache often match everything that the upstream has.
  std::erase_if(chosen, [](const auto& upstream) { return !is_periodic(*upstream); });
  if (chosen.empty()) {
    co_return bad_target((target.empty() ? "no upstream has" : target + " has no") +
                         " periodic sync; set pollInterval and content, or name a repository");
  }
  Tally total;
  for (const auto& upstream : chosen) {
    const double weight = 1.0 / static_cast<double>(chosen.size());
    HANSA_CO_TRY(const Tally one, co_await run_upstream(ports, counters, upstream, watch, weight));
    total.add(one);
  }
  co_return total;
}

}  // namespace hansa::mirror::periodic
