#include "extensions/mirror/periodic/evictor.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_eviction.h"
#include "catalog/plan/plan_mirror.h"

namespace hansa::mirror::periodic {
namespace {

constexpr io::Duration reload_check_interval = std::chrono::seconds(1);
constexpr std::size_t repositories_per_page = 500;

// Returns the revision of the latest change to any repository. Ticks and pull statistics do not count.
io::Task<Result<meta::Revision>> latest_change(catalog::Catalog& catalog) {
  meta::Revision latest = 0;
  std::string after;
  auto step = [&]() -> Result<bool> {
    return catalog.read([&](catalog::Snapshot& view) -> Result<bool> {
      HANSA_TRY(const auto page, view.all_repositories(after, repositories_per_page));
      for (const std::string& text : page.names) {
        HANSA_TRY(const auto name, oci::RepositoryName::parse(text));
        HANSA_TRY(const auto state, view.repository_state(name));
        if (state) latest = std::max(latest, state->touched);
        after = text;
      }
      return !page.more;
    });
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::maintenance, std::move(step)));
  co_return latest;
}

Result<catalog::Plan> plan_victim(const catalog::Planning& planning, const Candidate& victim,
                                  const catalog::TaskLeadership& task) {
  const catalog::MirroredManifest& manifest = victim.manifest;
  HANSA_TRY(const auto leadership, planning.view.get(task.key));
  if (!leadership || leadership->create != task.create) {
    return make_error(ErrorCode::precondition, "this node no longer leads the eviction");
  }
  if (victim.is_blob) return catalog::plan_evict_blob(planning, victim.repository, manifest.digest, manifest.mod, task);
  return plan_evict_manifest(planning, victim, task);
}

}  // namespace

Result<catalog::Plan> plan_evict_manifest(const catalog::Planning& planning, const Candidate& victim,
                                          const std::optional<catalog::TaskLeadership>& task) {
  const catalog::MirroredManifest& manifest = victim.manifest;
  HANSA_TRY(catalog::Plan plan, catalog::plan_evict(planning, victim.repository, manifest.digest, task));
  if (!plan.commit) return plan;
  // The commit's conflict keys protect this check.
  HANSA_TRY(const auto tags, planning.view.tags_of(victim.repository, manifest.digest, manifest.tags.size() + 1));
  if (tags != manifest.tags)
    return make_error(ErrorCode::referenced, Subject::manifest, "a pull has given it another tag");
  return plan;
}

void count_eviction(CounterTable& counters, const Candidate& victim, std::uint64_t bytes) {
  counters.update(victim.manifest.upstream, [&](Counters& figures) {
    if (!victim.is_blob) ++figures.evicted_manifests;
    figures.evicted_bytes += bytes;
  });
}

Evictor::Evictor(const Ports& ports, CounterTable& counters) : ports_(ports), counters_(counters) {}

// Ends early after a reload, so that a new limit applies at once.
io::Task<bool> Evictor::pause(io::Duration duration) {
  const std::shared_ptr<const Upstreams> before = ports_.upstreams();
  for (io::Duration left = duration; left > io::Duration::zero() && ports_.upstreams() == before;
       left -= reload_check_interval) {
    if (!co_await io::sleep_for(std::min(left, reload_check_interval))) co_return false;
  }
  co_return true;
}

io::Task<void> Evictor::run(io::Duration interval) {
  const auto work = [this, interval](jobs::Round& job) -> io::Task<Result<void>> {
    const auto done = co_await round(job);
    job.next_in(std::max(interval, pause_per_scan_time * std::exchange(scan_time_, {})));
    co_return done;
  };
  return jobs::run(ports_.catalog, ports_.log,
                   {.job = jobs::named("evict-by-size"),
                    .period = interval,
                    .failure = "failed to enforce the size limit of the mirror",
                    .wait_for_work = std::bind_front(&Evictor::pause, this)},
                   work);
}

io::Task<Result<void>> Evictor::round(jobs::Round& job) {
  const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
  const auto has_limit = [](const auto& upstream) { return upstream->settings.max_bytes != 0; };
  if (!upstreams || std::ranges::none_of(*upstreams, has_limit)) {
    job.resign();
    for (const auto& [name, figures] : counters_.all()) {
      counters_.update(name, [](Counters& counters) { counters.usage = {}; });
    }
    co_return {};
  }
  HANSA_CO_TRY(const meta::Revision revision, co_await latest_change(ports_.catalog));
  if (upstreams == settled_upstreams_ && revision == settled_revision_) co_return {};
  Inventories inventories;
  HANSA_CO_TRY(const bool over, co_await measure(*upstreams, inventories));
  if (!over) {
    settled_upstreams_ = warned_.empty() ? upstreams : nullptr;  // An incomplete manifest expires without a change.
    settled_revision_ = revision;
    co_return {};
  }
  HANSA_CO_TRY(const auto task, co_await job.lead_unless_slow());
  if (!task) co_return {};
  if (std::exchange(led_, task->create) != task->create) {
    // The previous leader may have evicted more than the scan saw.
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
    HANSA_CO_RETURN_IF_ERROR(co_await measure(*upstreams, inventories));
  }
  for (const auto& [name, inventory] : inventories) HANSA_CO_RETURN_IF_ERROR(co_await evict(name, inventory, *task));
  co_return {};
}

io::Task<Result<bool>> Evictor::measure(const Upstreams& upstreams, Inventories& inventories) {
  const io::MonotonicTime start = ports_.clock.monotonic();
  inventories.clear();
  HANSA_CO_TRY(inventories, co_await take_inventory(ports_.catalog, upstreams, ports_.last_pull));
  scan_time_ += ports_.clock.monotonic() - start;
  bool over = false;
  for (const auto& [name, inventory] : inventories) {
    const Usage& usage = inventory.plan.usage;
    counters_.update(name, [&usage](Counters& counters) { counters.usage = usage; });
    over = over || !inventory.plan.victims.empty();
    if (usage.limit_can_be_met()) {
      warned_.erase(name);
    } else if (warned_.insert(name).second) {
      ports_.log.warn(
          "the size limit of a mirror is below the content that no rule can fetch again; see hansa sync status",
          {{"upstream", name}, {"bytes", usage.kept_bytes}, {"limit_bytes", usage.limit}});
    }
  }
  co_return over;
}

io::Task<Result<void>> Evictor::evict(const std::string& upstream, const Inventory& inventory,
                                      catalog::TaskLeadership task) {
  std::set<oci::RepositoryName> refused;  // An image that stays must keep its parts, which follow it in the plan.
  std::uint64_t manifests = 0;
  std::uint64_t bytes = 0;
  for (const Victim& victim : inventory.plan.victims) {
    if (manifests + refused.size() == max_evictions_per_round) break;
    const Candidate& candidate = inventory.candidates[victim.index];
    if (refused.contains(candidate.repository)) continue;
    const catalog::Planner planner = [&](const catalog::Planning& planning) {
      return plan_victim(planning, candidate, task);
    };
    const auto done = co_await ports_.catalog.submit(planner, catalog::Weight::heavy);
    if (!done) {
      const ErrorCode code = done.error().code;
      if (code == ErrorCode::cancelled || code == ErrorCode::precondition) co_return done.error();
      refused.insert(candidate.repository);
      if (code == ErrorCode::referenced) continue;
      ports_.log.warn("failed to evict a manifest", {{"repository", candidate.repository.text()},
                                                     {"digest", candidate.manifest.digest.text()},
                                                     {"error", done.error().message}});
      continue;
    }
    if (!done->changed) continue;
    ++manifests;
    bytes += victim.freed_bytes;
    count_eviction(counters_, candidate, victim.freed_bytes);
  }
  if (manifests != 0) {
    ports_.log.info("evicted mirrored manifests", {{"upstream", upstream}, {"count", manifests}, {"bytes", bytes}});
  }
  co_return {};
}

}  // namespace hansa::mirror::periodic
