#include "extensions/mirror/periodic/disk_evictor.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/io/every.h"
#include "catalog/jobs/runner.h"
#include "extensions/mirror/name_resolution.h"
#include "extensions/mirror/periodic/evictor.h"
#include "registry/plane/evicted_files.h"

namespace hansa::mirror::periodic {
namespace {

constexpr io::Duration disk_check_interval = std::chrono::seconds(1);
constexpr std::size_t tombstones_per_page = 200;
// Unless a writer needs the space, the latest image stays this long, so that a client's next attempt finds it.
constexpr io::Duration latest_copy_lifetime = std::chrono::minutes(5);

// A round frees this much more than it must, because its scan takes long in a large cache.
std::uint64_t eviction_batch(const registry::DiskLevel& level) {
  return std::min(level.min_free / 2, level.total / 32);
}

std::span<const Victim> without_latest(std::span<const Victim> victims, std::int64_t now_ms) {
  if (victims.empty() || now_ms - victims.back().used_ms > io::milliseconds_in(latest_copy_lifetime)) return victims;
  while (!victims.back().begins_image) victims = victims.first(victims.size() - 1);
  return victims.first(victims.size() - 1);
}

std::uint64_t freed_by(std::span<const Victim> victims) {
  std::uint64_t bytes = 0;
  for (const Victim& victim : victims) bytes += victim.freed_bytes;
  return bytes;
}

std::uint64_t disk_capacity(registry::DiskLevel level, std::uint64_t evictable) {
  level.available = std::min(level.total, level.available + evictable);
  return level.usable();
}

}  // namespace

std::uint64_t wanted_free(const registry::DiskLevel& level, std::uint64_t evictable,
                          std::span<const std::uint64_t> requests) {
  std::uint64_t needed = 0;
  for (const std::uint64_t bytes : requests) {
    if (bytes <= disk_capacity(level, evictable)) needed = std::max(needed, bytes);
  }
  const std::uint64_t least = std::max(level.min_free, level.reserved + needed);
  return level.available >= least ? least : least + eviction_batch(level);
}

io::Task<void> DiskEvictor::run() {
  const auto work = [this](jobs::Round&) -> io::Task<Result<void>> {
    const auto capacity = co_await round(ports_.space->begin_round());
    ports_.space->end_round(capacity.value_or(std::nullopt));
    co_return capacity ? Result<void>() : capacity.error();
  };
  return jobs::run(ports_.catalog, ports_.log,
                   {.job = jobs::named("evict-for-space"),
                    .period = disk_check_interval,
                    .first = jobs::at_once,
                    .failure = "failed to evict mirrored copies from a short disk",
                    .wait_for_work = [this](io::Duration limit) { return ports_.space->await_work(limit); }},
                   work);
}

io::Task<Result<std::optional<std::uint64_t>>> DiskEvictor::round(std::vector<std::uint64_t> requests) {
  HANSA_CO_TRY(registry::DiskLevel level, co_await ports_.space->level());
  const io::MonotonicTime began = ports_.clock.monotonic();
  if (requests.empty() && (level.available >= level.min_free || began < next_scan_))
    co_return std::optional<std::uint64_t>();
  HANSA_CO_TRY(const bool may_delete, co_await ports_.evicted_files->may_delete());
  if (!may_delete) co_return std::optional(level.usable());

  const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
  HANSA_CO_RETURN_IF_ERROR(co_await release_deleted_copies(*upstreams));
  HANSA_CO_TRY(const Inventory copies, co_await list_cached_copies(ports_.catalog, *upstreams, ports_.last_pull));
  // This follows the list, so that a copy which another member has just evicted counts as free or as evictable.
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.evicted_files->delete_all());
  HANSA_CO_TRY(level, co_await ports_.space->level());

  std::span<const Victim> victims = copies.plan.victims;
  const std::uint64_t capacity = disk_capacity(level, freed_by(victims));
  const std::uint64_t wanted = wanted_free(level, freed_by(victims), requests);
  const auto older = without_latest(victims, io::unix_ms(ports_.clock.wall()));
  const auto needs_latest = [&, without = disk_capacity(level, freed_by(older))](std::uint64_t bytes) {
    return bytes > without && bytes <= capacity;
  };
  if (std::ranges::none_of(requests, needs_latest)) victims = older;
  if (victims.empty()) next_scan_ = began + pause_per_scan_time * (ports_.clock.monotonic() - began);
  HANSA_CO_RETURN_IF_ERROR(co_await evict_until(copies, victims, wanted));
  co_return std::optional(capacity);
}

// These were evicted for maxSize, collected or deleted, or a round was interrupted.
io::Task<Result<void>> DiskEvictor::release_deleted_copies(const Upstreams& upstreams) {
  std::string cursor;
  do {
    auto list = [&cursor](catalog::Snapshot& view) {
      return catalog::list_deleted_copies(view, cursor, tombstones_per_page);
    };
    HANSA_CO_TRY(auto copies,
                 co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::metadata, std::move(list)));
    for (catalog::DeletedCopy& copy : copies) {
      HANSA_CO_TRY(const auto state, ports_.catalog.read(catalog::name_state, copy.repository));
      if (resolve_name(upstreams, copy.repository, state).reaching().empty()) continue;  // An undo may need it.
      const auto released = co_await release(std::move(copy));
      // A busy repository must not keep the space of the others from returning.
      if (!released && released.error().code != ErrorCode::unavailable) co_return released;
    }
  } while (!cursor.empty());
  co_return {};
}

// The disk is measured after each batch, because other content may share a victim's blobs, and this member may lack
// them.
io::Task<Result<void>> DiskEvictor::evict_until(const Inventory& copies, std::span<const Victim> victims,
                                                std::uint64_t wanted) {
  while (!victims.empty()) {
    HANSA_CO_TRY(const registry::DiskLevel level, co_await ports_.space->level());
    if (level.available >= wanted) break;
    std::uint64_t freed = 0;
    bool refused = false;  // An image that stays must keep its parts, which follow it.
    for (; !victims.empty(); victims = victims.subspan(1)) {
      const Victim& victim = victims.front();
      if (victim.begins_image && level.available + freed >= wanted) break;
      if (refused && !victim.begins_image) continue;
      const auto evicted = co_await evict(copies.candidates[victim.index], victim.freed_bytes);
      refused = !evicted;
      if (evicted) freed += victim.freed_bytes;
      if (refused && evicted.error().code != ErrorCode::referenced) co_return evicted;
    }
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.evicted_files->delete_all());
    ports_.log.info("evicted mirrored copies because the disk is short", {{"bytes", freed}});
  }
  co_return {};
}

io::Task<Result<void>> DiskEvictor::evict(const Candidate& victim, std::uint64_t bytes) {
  const oci::Digest& digest = victim.manifest.digest;
  const catalog::Planner plan = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    if (victim.is_blob) return catalog::plan_release_blobs(planning, victim.repository, {&digest, 1}, nullptr);
    return plan_evict_manifest(planning, victim, std::nullopt);
  };
  HANSA_CO_TRY(const auto done, co_await ports_.catalog.submit(plan, catalog::Weight::heavy));
  if (done.changed) count_eviction(counters_, victim, bytes);
  HANSA_CO_TRY(auto copy, ports_.catalog.read(catalog::find_deleted_copy, victim.repository, digest));
  if (!copy) co_return {};
  co_return co_await release(*std::move(copy));
}

io::Task<Result<void>> DiskEvictor::release(catalog::DeletedCopy copy) {
  for (std::size_t at = 0; at < copy.blobs.size(); at += catalog::max_released_digests) {
    const auto blobs =
        std::span(copy.blobs).subspan(at, std::min(catalog::max_released_digests, copy.blobs.size() - at));
    const catalog::Planner plan = [&](const catalog::Planning& planning) {
      return catalog::plan_release_blobs(planning, copy.repository, blobs, &copy);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(plan));
  }
  const catalog::Planner plan = [&](const catalog::Planning& planning) {
    return catalog::plan_release_tombstone(planning, copy);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(plan));
  co_return {};
}

io::Task<void> DiskEvictor::report_evictable() {
  constexpr io::Duration interval = std::chrono::minutes(5);
  const auto step = [this]() -> io::Task<Result<void>> {
    HANSA_CO_TRY(const registry::DiskLevel level, co_await ports_.space->level());
    const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
    std::map<std::string, std::uint64_t> bytes;
    for (const auto& [name, figures] : counters_.all()) bytes[name] = 0;
    if (level.available < level.total / 4) {
      HANSA_CO_TRY(const Inventory copies, co_await list_cached_copies(ports_.catalog, *upstreams, nullptr));
      for (const Victim& victim : copies.plan.victims)
        bytes[copies.candidates[victim.index].manifest.upstream] += victim.freed_bytes;
    }
    for (const auto& [name, sum] : bytes)
      counters_.update(name, [&](Counters& figures) { figures.evictable_bytes = sum; });
    co_return {};
  };
  return io::every(io::now_and_after(interval), step,
                   {ports_.log, LogLevel::info, "failed to measure the mirrored copies"});
}

io::Task<void> DiskEvictor::sweep_records() {
  io::Duration grace = ports_.maintenance.grace;
  for (const auto& [route, store] : ports_.maintenance.sub_paths) grace = std::max(grace, store.grace);
  const io::Duration tick = maintenance::tick_length(ports_.maintenance);
  const catalog::SweepAge age{.measured_ms = io::milliseconds_in(grace)};
  const auto step = [this, age](jobs::Round&) -> io::Task<Result<void>> {
    std::string next;
    do {
      const catalog::Planner plan = [&, after = next](const catalog::Planning& planning) {
        return catalog::plan_sweep_eviction_records(planning, age, after, next);
      };
      HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(plan));
    } while (!next.empty());
    co_return {};
  };
  return jobs::run(ports_.catalog, ports_.log,
                   {.job = jobs::named("sweep-evictions"),
                    .period = tick,
                    .failure = "failed to remove old records of evictions",
                    .level = LogLevel::info},
                   step);
}

}  // namespace hansa::mirror::periodic
