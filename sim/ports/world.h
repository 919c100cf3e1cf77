// World is a deterministic discrete-event scheduler that runs a whole cluster in one thread. It owns the virtual time
// and runs all events (posted work, timers and blocking work) one at a time. The seed determines everything, so a run
// can be repeated exactly.
//
//   World world({.seed = 7, .order = Order::between_executors});
//   SimExecutor executor(world, "node-1");        // one per node; an io::Executor
//   SimClock clock(world, "node-1");              // sim/ports/clock.h
//   SimDisk disk(world, "node-1");                // sim/ports/disk.h
//   SimRandom random = world.random("node-1");    // an independent stream by name
//   auto info = run(world, executor, store.stat(digest));  // runs a task and the world until the task ends
//   world.run_for(10min);                         // everything that happens in the next ten minutes
//   EXPECT_EQ(world.trace(), other.trace());      // same seed, same events
//
// Blocking work starts after a random delay, and its continuation is further delayed by the duration of its disk calls.
// An executor can be paused, to model a process that stalls between any two events.
//
// Thread safety: a world and everything in it must be used from a single thread.
#pragma once

#include <coroutine>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "base/io/executor.h"
#include "base/io/scope.h"
#include "base/io/task.h"
#include "sim/ports/random.h"

namespace hansa::sim {

// Selects how the next event is chosen among those that are ready.
enum class Order : std::uint8_t {
  posted,             // In the order of posting.
  between_executors,  // Randomly, but in order within each executor, which is all that base/io/executor.h guarantees.
  any,                // Randomly, including orders that only several threads could produce.
};

struct WorldOptions {
  std::uint64_t seed = 1;
  Order order = Order::posted;
  // Upper bound of the random delay before blocking work.
  io::Duration max_blocking_delay = std::chrono::milliseconds(2);
  std::uint64_t max_events = 50'000'000;  // Exceeding this aborts the run as a livelock.
};

class SimExecutor;

class World {
 public:
  explicit World(WorldOptions options = {});
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  std::uint64_t seed() const { return options_.seed; }
  io::Duration now() const { return now_; }
  std::uint64_t random_seed(std::string_view name) const { return derive_seed(options_.seed, name); }
  SimRandom random(std::string_view name) const { return SimRandom(options_.seed, name); }

  // Runs one event, advancing time if none is ready. Returns false if no events are left.
  bool step() { return step_until(io::Duration::max()); }
  // Runs until no events or timers are left. Use run_for() or run_until() if there are periodic timers.
  void run_until_idle();
  // Runs until `done()` is true, which is checked before each event, or until `limit` has passed. Returns false in the
  // latter case or if no events are left.
  bool run_until(const std::function<bool()>& done, io::Duration limit = std::chrono::hours(24 * 365));
  // Runs all events of the next `duration` and advances time by exactly that much.
  void run_for(io::Duration duration);

  // Returns a hash of all events run so far and of all texts passed to note().
  std::uint64_t trace() const { return trace_; }
  void note(std::string_view text);
  std::uint64_t events() const { return events_; }

  // Adds `time` to the duration of the running blocking work. Does nothing outside blocking work. Used by simulated
  // devices.
  void charge(io::Duration time);
  // Returns true inside blocking work or outside any event.
  bool may_block() const { return running_ == nullptr || in_blocking_; }

 private:
  friend class SimExecutor;
  enum class Kind : std::uint8_t { posted, timer, blocking };
  struct Event {
    std::uint64_t id;
    SimExecutor* executor;
    Kind kind;
    io::Work work;
  };
  using Key = std::pair<io::Duration, std::uint64_t>;

  std::uint64_t add(SimExecutor& executor, Kind kind, io::Duration delay, io::Work work);
  void cancel(std::uint64_t id);
  void forget(SimExecutor& executor);
  void collect_due();
  // Runs one event that is due no later than `end`. Returns false if there is none.
  bool step_until(io::Duration end);
  Event take_ready();
  void execute(Event event);

  const WorldOptions options_;
  SimRandom random_;
  io::Duration now_{};
  std::deque<Event> ready_;
  std::map<Key, Event> later_;
  std::unordered_map<std::uint64_t, io::Duration> due_;  // Due times of the events in later_.
  std::uint64_t last_id_ = 0;
  std::uint64_t last_executor_ = 0;
  std::uint64_t events_ = 0;
  std::uint64_t trace_ = 0;
  SimExecutor* running_ = nullptr;
  bool in_blocking_ = false;
  io::Duration charged_{};
};

// The executor of one node. Destroying it drops its pending work.
class SimExecutor final : public io::Executor {
 public:
  SimExecutor(World& world, std::string_view name);
  ~SimExecutor() override;
  SimExecutor(const SimExecutor&) = delete;
  SimExecutor& operator=(const SimExecutor&) = delete;

  void post(io::Work work) override;
  io::TimerId start_timer(io::Duration delay, io::Work fire) override;
  void cancel_timer(io::TimerId id) override;
  void run_blocking(io::Pool pool, io::Work work) override;
  bool on_this_thread() const override;
  bool step() override { return world_.step(); }

  // Delays all events of this executor for `duration`, keeping their order.
  void pause(io::Duration duration);
  // Starts a pause after `events` more events, even between events due at the same time. REQUIRES: events > 0.
  void pause_after(std::uint64_t events, io::Duration duration);
  // Cancels a pause scheduled by pause_after(). Returns the end of the current pause, or a past time if there is none.
  io::Duration cancel_scheduled_pause();

 private:
  friend class World;
  World& world_;
  const std::uint64_t id_;
  SimRandom delays_;
  void count_event();

  io::Duration paused_until_{};
  std::uint64_t events_to_pause_ = 0;  // 0 if no pause is scheduled.
  io::Duration next_pause_{};
};

namespace detail {
template <class T>
io::Task<void> keep_result(io::Task<T> task, std::optional<T>* out) {
  out->emplace(co_await std::move(task));
}
}  // namespace detail

// Runs the world until the task finishes and returns its result. Aborts if the task never finishes.
template <class T>
T run(World& world, io::Executor& executor, io::Task<T> task) {
  std::optional<T> out;
  io::TaskScope scope(executor);
  scope.spawn("sim::run", detail::keep_result(std::move(task), &out));
  world.run_until([&scope] { return scope.running() == 0; });
  HANSA_ASSERT(out.has_value(), "the task is still waiting, but no events are left");
  return std::move(*out);
}
void run(World& world, io::Executor& executor, io::Task<void> task);

}  // namespace hansa::sim
