#include "extensions/mirror/periodic/periodic.h"

#include <utility>

#include "base/io/wait.h"
#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/evictor.h"
#include "extensions/mirror/periodic/inventory.h"
#include "extensions/mirror/periodic/manual_run.h"
#include "extensions/mirror/periodic/round_worker.h"
#include "extensions/mirror/periodic/rounds.h"

namespace hansa::mirror::periodic {
namespace {

// A member keeps its shards for this long after its last response, so that one late heartbeat moves no work.
constexpr io::Duration peer_silence_limit = std::chrono::seconds(10);

class PeriodicService final : public Periodic {
 public:
  PeriodicService(Ports ports, Options options) : ports_(std::move(ports)), options_(options) {}

  void start(io::TaskScope& scope) override {
    scope.spawn("periodic sync", supervise());
    scope.spawn("mirror eviction", evictor_.run(options_.eviction_interval));
  }

  io::Task<Result<Tally>> run(std::string target, RunObserver observer) override {
    return run_target(ports_, counters_, std::move(target), std::move(observer));
  }

  io::Task<Result<std::vector<UpstreamStatus>>> status() override {
    std::vector<UpstreamStatus> all;
    const std::shared_ptr<const Upstreams> upstreams = ports_.upstreams();
    if (!upstreams || upstreams->empty()) co_return all;
    HANSA_CO_CHECK(co_await ports_.catalog.barrier());
    HANSA_CO_TRY(const Inventories inventories, co_await take_inventory(ports_.catalog, *upstreams));
    for (const auto& upstream : *upstreams) {
      HANSA_CO_TRY(UpstreamStatus one, round_status(*upstream));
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

  Result<UpstreamStatus> round_status(const Upstream& upstream) {
    UpstreamStatus status;
    status.name = upstream.client->name();
    status.on_demand = upstream.settings.on_demand;
    if (!is_periodic(upstream)) return status;
    const io::Duration interval = upstream.settings.poll_interval;
    status.poll_interval_ms = to_ms(interval);
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    HANSA_TRY(const RoundRecord record, read_round(view, round_key(upstream)));
    status.last = record.last;
    if (is_due(record, interval, to_ms(ports_.clock.wall().time_since_epoch()))) {
      status.running = record.running.value_or(RoundSummary{});
    } else {
      status.next_ms = record.last->finished_ms + to_ms(round_delay(record, interval));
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
  std::map<std::string, io::MonotonicTime> last_responses_;
  std::vector<std::string> peers_;
  std::map<std::string, Running> workers_;  // By round_key().
};

}  // namespace

std::unique_ptr<Periodic> make_periodic(Ports ports, Options options) {
  return std::make_unique<PeriodicService>(std::move(ports), options);
}

}  // namespace hansa::mirror::periodic
