#include "extensions/scan/result_sweeper.h"

#include <chrono>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "extensions/scan/content.h"
#include "extensions/scan/needs.h"

namespace hansa::scan {
namespace {

constexpr std::size_t sweep_batch = 256;
constexpr std::size_t max_orphans = 100'000;  // A later walk finds those that do not fit.
constexpr std::size_t max_counted_failures = 100'000;
constexpr io::Duration sweep_walk_interval = std::chrono::hours(24);
constexpr io::Duration sweep_poll_interval = std::chrono::seconds(2);
constexpr io::Duration sweep_error_delay = std::chrono::seconds(30);

std::optional<oci::Digest> manifest_of_key(std::string_view key) {
  if (const auto target = target_of_key(key)) return target->digest;
  return keys::digest_of_result(key);
}

}  // namespace

// A push of the same manifest can overlap this commit. Dispatcher notices that and scans it again.
Result<catalog::Plan> plan_remove_result(const catalog::Planning& planning, const oci::Digest& manifest) {
  HANSA_TRY(const auto stored, read_result(planning.view, manifest));
  HANSA_TRY(const bool exists, planning.view.is_visible(manifest));
  if (stored.mod == 0 || exists) return catalog::Plan{};
  const std::string key = keys::result(manifest);
  meta::Commit commit{.operation = planning.operation, .compares = {{key, stored.mod}}, .puts = {}, .deletes = {key}};
  if (stored.record.summary) HANSA_RETURN_IF_ERROR(release_content(planning, stored.record.summary->report, commit));
  return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt, .repeatable = true};
}

ResultSweeper::ResultSweeper(const Ports& ports)
    : ports_(ports), feed_(ports.store, [](std::string_view key) { return manifest_of_key(key).has_value(); }) {}

io::Task<void> ResultSweeper::run() {
  const auto work = [this](jobs::Round& round) -> io::Task<Result<void>> {
    const auto stepped = co_await step(round);
    following_ = stepped.has_value();
    co_return stepped;
  };
  const auto wait = [this](io::Duration limit) -> io::Task<bool> {
    co_return (co_await feed_.wait(limit)).has_value();
  };
  return jobs::run(ports_.catalog, ports_.log,
                   {.job = jobs::named("sweep-scans"),
                    .period = sweep_poll_interval,
                    .first = jobs::at_once,
                    .after_failure = sweep_error_delay,
                    .failure = "failed to remove the scan results of deleted images",
                    .wait_for_work = wait},
                   work);
}

io::Task<Result<void>> ResultSweeper::step(jobs::Round& round) {
  if (!following_) HANSA_CO_RETURN_IF_ERROR(feed_.start(std::nullopt));
  const jobs::FeedBatch batch = feed_.peek(sweep_batch);
  if (batch.rescan || ports_.clock.monotonic() >= next_walk_) {
    walk_position_.emplace();
    next_walk_ = ports_.clock.monotonic() + sweep_walk_interval;
    failed_.clear();
  }
  if (walk_position_ || !batch.keys.empty()) {
    auto read = [&] { return read_changes(batch); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::maintenance, std::move(read)));
  }
  feed_.acknowledge(batch);
  if (walk_position_) {
    round.next_in(jobs::at_once);
    co_return {};
  }
  ports_.statistics.failed_manifests = failed_.size();
  co_return co_await remove_orphans(round);
}

Result<void> ResultSweeper::read_changes(const jobs::FeedBatch& batch) {
  return ports_.catalog.read([&](catalog::Snapshot& view) -> Result<void> {
    std::vector<std::string> changed = batch.keys;
    if (walk_position_) {
      HANSA_TRY(const auto records, view.range(keys::result_prefix, *walk_position_, sweep_batch));
      for (const meta::KeyValue& record : records) changed.push_back(record.key);
      walk_position_ = records.size() == sweep_batch ? std::optional(records.back().key) : std::nullopt;
    }
    for (const std::string& key : changed) {
      if (const auto manifest = manifest_of_key(key)) HANSA_RETURN_IF_ERROR(examine(view, *manifest));
    }
    return {};
  });
}

Result<void> ResultSweeper::examine(catalog::Snapshot& view, const oci::Digest& manifest) {
  HANSA_TRY(const auto stored, read_result(view, manifest));
  HANSA_TRY(const bool exists, view.is_visible(manifest));
  const auto& failure = stored.record.failure;
  failed_.erase(manifest);
  orphans_.erase(manifest);
  if (failure && !failure->not_scannable && failed_.size() < max_counted_failures) failed_.insert(manifest);
  if (stored.mod != 0 && !exists && orphans_.size() < max_orphans) orphans_.insert(manifest);
  return {};
}

// The leadership only keeps the nodes from making the same commits. The others see the removals in the feed.
io::Task<Result<void>> ResultSweeper::remove_orphans(jobs::Round& round) {
  if (orphans_.empty()) co_return {};
  round.resign_at_end();
  HANSA_CO_TRY(const auto leadership, co_await round.lead());
  const io::TaskContext& context = co_await io::current_context();
  while (leadership && !orphans_.empty() && !context.cancelled()) {
    catalog::Planner plan = [manifest = *orphans_.begin()](const catalog::Planning& planning) {
      return plan_remove_result(planning, manifest);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(plan)));
    orphans_.erase(orphans_.begin());
  }
  co_return {};
}

}  // namespace hansa::scan
