#include "extensions/mirror/periodic/periodic.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "base/size_text.h"
#include "extensions/mirror/name_resolution.h"
#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/disk_evictor.h"
#include "extensions/mirror/periodic/evictor.h"
#include "extensions/mirror/periodic/inventory.h"
#include "extensions/mirror/periodic/repository_sync.h"
#include "extensions/mirror/periodic/round_worker.h"
#include "extensions/mirror/periodic/rounds.h"
#include "extensions/mirror/periodic/sync_queue.h"

namespace hansa::mirror::periodic {
namespace {

// Implements Periodic::run().

Error bad_target(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

// Syncs the whole upstream, and records that as a round. `weight` is its part of the run.
io::Task<Result<Tally>> run_upstream(const Ports& ports, CounterTable& counters,
                                     std::shared_ptr<const Upstream> upstream, Watch& watch, double weight) {
  RoundReport report{.number = std::nullopt, .started_ms = io::unix_ms(ports.clock.wall())};
  RepositorySync sync(ports, counters, upstream, &watch);
  HANSA_CO_TRY(const Listing listing, co_await sync.list_repositories());
  report.common = listing.failure;
  watch.repository_weight = weight / static_cast<double>(std::max<std::size_t>(1, listing.names.size()));
  auto name = listing.names.begin();
  const auto next = [&]() -> Result<std::optional<oci::RepositoryName>> {
    return name == listing.names.end() ? std::nullopt : std::optional(*name++);
  };
  const auto count = [&report](oci::RepositoryName, Tally tally) -> io::Task<Result<void>> {
    report.common.add(tally);
    co_return {};
  };
  SyncQueue queue(ports.clock, {.make_sync = [&sync] { return sync; },
                                .next = next,
                                .is_still_due = [](const oci::RepositoryName&) -> Result<bool> { return true; },
                                .on_finished = count});
  HANSA_CO_RETURN_IF_ERROR(co_await queue.run());
  const Tally idle = failures_of_idle_entries(report.common, listing.if_idle);
  for (const std::string& line : idle.errors) sync.announce("failed " + line);
  report.common.add(idle);
  report.common.used_entries.clear();
  const catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_report(planning, round_key(*upstream), upstream->settings.poll_interval, report);
  };
  const auto recorded = co_await ports.catalog.submit(planner);
  if (!recorded) {
    HANSA_CO_TRY(const Tally failure, sync.failure("the record of the round", recorded.error(), ""));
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
  HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.barrier());
  HANSA_CO_TRY(const catalog::NameState state, ports.catalog.read(catalog::name_state, *local));
  const Resolution resolution = resolve_name(upstreams, *local, state);
  if (!resolution.rules.empty() && resolution.reaching().empty()) {
    co_return bad_target("no rule reaches " + local->text() + ": " +
                         describe_skip(resolution.rules.front().skip, *local));
  }
  for (const auto& [upstream, remote, skip] : resolution.rules) {
    if (skip != Skip::none) continue;
    sync.emplace(ports, counters, upstream, &watch);
    auto listed = co_await sync->list_tags(remote, *local);
    if (!listed) {
      refusal = listed.error();
      if (refusal->code != ErrorCode::not_found && refusal->code != ErrorCode::denied) break;
    } else if (!tag) {
      const std::string count = format_count(listed->size(), "tag", "tags");
      HANSA_CO_TRY(Tally tally, co_await sync->sync_listed(remote, *local, std::move(*listed)));
      if (!tally.used_entries.empty() || tally.copied + tally.unchanged + tally.skipped + tally.failed > 0) {
        co_return tally;
      }
      refusal = make_error(ErrorCode::not_found, "the upstream " + upstream->client->name() + " lists " + count +
                                                     ", and the rule selects none; name a tag, or change the rule");
      break;
    } else if (std::ranges::binary_search(*listed, *tag)) {
      auto all = std::make_shared<const std::vector<oci::Tag>>(std::move(*listed));
      HANSA_CO_TRY(Tally tally, co_await sync->sync_tag(remote, *local, *tag, std::move(all), 1));
      tally.repositories = 1;
      co_return tally;
    } else {
      refusal = make_error(ErrorCode::not_found, "the upstream " + upstream->client->name() + " has no such tag");
    }
  }
  if (refusal) co_return sync->failure(target, *refusal, local->text());
  co_return bad_target("\"" + target +
                       "\" is not the name of an upstream, and no content rule maps it; name a "
                       "repository as in this registry, including the rule's destination");
}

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

// A member keeps its shards for this long after its last response, so that one late heartbeat moves no work.
constexpr io::Duration peer_silence_limit = std::chrono::seconds(10);

class PeriodicService final : public Periodic {
 public:
  PeriodicService(Ports ports, Options options) : ports_(std::move(ports)), options_(options) {}

  void start(io::TaskScope& scope) override {
    scope.spawn("periodic sync", supervise());
    scope.spawn("mirror eviction", evictor_.run(options_.eviction_interval));
    if (ports_.space == nullptr) return;
    scope.spawn("disk eviction", disk_evictor_.run());
    scope.spawn("eviction records", disk_evictor_.sweep_records());
    scope.spawn("evictable bytes", disk_evictor_.report_evictable());
  }

  io::Task<Result<Tally>> run(std::string target, RunObserver observer) override {
    return run_target(ports_, counters_, std::move(target), std::move(observer));
  }

  io::Task<Result<std::vector<answers::Upstream>>> status() override {
    std::vector<answers::Upstream> all;
    const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
    if (!upstreams || upstreams->empty()) co_return all;
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
    HANSA_CO_TRY(const Inventories inventories, co_await take_inventory(ports_.catalog, *upstreams));
    for (const auto& upstream : *upstreams) {
      HANSA_CO_TRY(answers::Upstream one, round_status(*upstream));
      one.usage = inventories.at(one.name).plan.usage;
      all.push_back(std::move(one));
    }
    co_return all;
  }

  std::map<std::string, Counters> counters() const override { return counters_.all(); }

 private:
  struct Running {
    std::unique_ptr<RoundWorker> worker;
    std::unique_ptr<io::TaskScope> scope;
  };

  Result<answers::Upstream> round_status(const Upstream& upstream) {
    answers::Upstream status;
    status.name = upstream.client->name();
    status.pauses = upstream.client->pauses();
    status.on_demand = upstream.settings.on_demand;
    if (!is_periodic(upstream)) return status;
    HANSA_TRY(const catalog::Mode mode, ports_.catalog.mode().current());
    if (!catalog::modes::writable.contains(mode)) {
      status.pauses.push_back(fmt::format("{} is not polled while the mode of this site is {}", status.name,
                                          mode.read_only ? "read-only" : to_string(mode.role)));
    }
    const io::Duration interval = upstream.settings.poll_interval;
    status.poll_interval_ms = io::milliseconds_in(interval);
    HANSA_TRY(const RoundRecord record, ports_.catalog.read(read_round, round_key(upstream)));
    status.last = record.last;
    if (is_due(record, interval, io::unix_ms(ports_.clock.wall()))) {
      status.running = record.running.value_or(answers::SyncRound{});
    } else {
      status.next_ms = record.last->finished_ms + io::milliseconds_in(round_delay(record, interval));
    }
    return status;
  }

  io::Task<void> supervise() {
    std::shared_ptr<const Upstreams> current;
    do {
      const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
      if (upstreams != current) co_await replace_workers(upstreams);
      current = upstreams;
      sample_peers();
      for (auto& [key, running] : workers_) running.worker->update_problem();
    } while (co_await io::sleep_for(check_interval));
    co_await replace_workers(nullptr);
  }

  io::Task<void> replace_workers(std::shared_ptr<const Upstreams> upstreams) {
    io::TaskContext& context = co_await io::current_context();
    std::map<std::string, Running> previous = std::exchange(workers_, {});
    for (const auto& upstream : upstreams ? *upstreams : Upstreams()) {
      const std::string key = round_key(*upstream);
      if (!is_periodic(*upstream) || workers_.contains(key)) continue;
      if (auto same = previous.extract(key)) {
        same.mapped().worker->set_upstream(upstream);
        workers_.insert(std::move(same));
        continue;
      }
      Running& running = workers_[key];
      running.worker = std::make_unique<RoundWorker>(ports_, counters_, peers_, upstream);
      running.scope = std::make_unique<io::TaskScope>(context.executor());
      running.scope->spawn("sync rounds", running.worker->run());
    }
    for (auto& [key, running] : previous) running.scope->cancel();
    for (auto& [key, running] : previous) co_await running.scope->close();
  }

  void sample_peers() {
    if (!ports_.peers || workers_.empty()) return;
    const io::MonotonicTime now = ports_.clock.monotonic();
    for (const std::string& id : ports_.peers()) last_responses_[id] = now;
    std::erase_if(last_responses_, [now](const auto& entry) { return now - entry.second > peer_silence_limit; });
    peers_.clear();
    for (const auto& [id, at] : last_responses_) peers_.push_back(id);
  }

  const Ports ports_;
  const Options options_;
  CounterTable counters_;
  // The rest is used only on the executor of start().
  Evictor evictor_{ports_, counters_};
  DiskEvictor disk_evictor_{ports_, counters_};
  std::map<std::string, io::MonotonicTime> last_responses_;
  std::vector<std::string> peers_;
  std::map<std::string, Running> workers_;  // By round_key().
};

}  // namespace

maintenance::MirrorUse use_of(const Upstreams& upstreams, const oci::RepositoryName& local) {
  maintenance::MirrorUse use{.limited = true};
  for (const auto& upstream : upstreams) {
    if (!upstream->rules.upstream_name(local, /*is_stored=*/true) || upstream->rules.excludes(local)) continue;
    use.synced = use.synced || is_periodic(*upstream);
    use.limited =
        use.limited && (!upstream->settings.on_demand || is_periodic(*upstream) || upstream->settings.max_bytes != 0);
  }
  return use;
}

std::unique_ptr<Periodic> make_periodic(Ports ports, Options options) {
  return std::make_unique<PeriodicService>(std::move(ports), options);
}

}  // namespace hansa::mirror::periodic
