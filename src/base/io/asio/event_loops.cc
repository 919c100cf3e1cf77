#include "base/io/asio/event_loops.h"

#include <fmt/core.h>

#include <pthread.h>

#include <coroutine>
#include <exception>
#include <future>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/io/asio/native.h"
#include "base/io/asio/scheduling.h"
#include "base/io/asio/worker_pool.h"
#include "base/io/control_loop.h"

namespace hansa::io::asio {

struct EventLoops::Impl {
  explicit Impl(const PoolSizes& sizes)
      : disk("disk", sizes.disk),
        sync("sync", sizes.sync),
        metadata("metadata", sizes.metadata),
        commit("commit", sizes.commit),
        query("query", sizes.query),
        auth("auth", sizes.auth),
        maintenance("maintenance", sizes.maintenance),
        names("names", sizes.names),
        programs("programs", sizes.programs),
        probes("probes", sizes.probes) {}

  WorkerPool& pool(Pool kind) {
    switch (kind) {
      case Pool::disk: return disk;
      case Pool::sync: return sync;
      case Pool::metadata: return metadata;
      case Pool::commit: return commit;
      case Pool::query: return query;
      case Pool::auth: return auth;
      case Pool::maintenance: return maintenance;
      case Pool::names: return names;
      case Pool::programs: return programs;
      case Pool::probes: return probes;
    }
    HANSA_ASSERT(false, "every Pool value has a worker pool");
  }

  std::unique_ptr<Loop> start_loop(const std::string& name) {
    auto loop = std::make_unique<Loop>([this](Pool kind, Work work) { pool(kind).submit(std::move(work)); });
    threads.emplace_back([raw = loop.get()] { raw->run(); });
    pthread_setname_np(threads.back().native_handle(), name.c_str());
    return loop;
  }

  // The pools must outlive the loops, because work that a loop discards on destruction may still refer to a pool.
  WorkerPool disk;
  WorkerPool sync;
  WorkerPool metadata;
  WorkerPool commit;
  WorkerPool query;
  WorkerPool auth;
  WorkerPool maintenance;
  WorkerPool names;
  WorkerPool programs;
  WorkerPool probes;
  std::vector<std::unique_ptr<Loop>> loops;
  std::unique_ptr<Loop> control_loop;
  std::optional<ControlLoop> control;
  std::vector<std::thread> threads;
  std::optional<Simulation> simulation;
};

EventLoops::EventLoops(std::size_t threads, PoolSizes pools) : impl_(std::make_unique<Impl>(pools)) {
  const std::size_t count = threads != 0 ? threads : usable_cores();
  for (std::size_t i = 0; i < count; ++i) impl_->loops.push_back(impl_->start_loop(fmt::format("loop-{}", i)));
}

void EventLoops::start_control_loop() {
  impl_->control_loop = impl_->start_loop("control");
  std::vector<Executor*> request_loops;
  for (const auto& loop : impl_->loops) request_loops.push_back(loop.get());
  impl_->control.emplace(*impl_->control_loop, request_loops);
}

const ControlLoop* EventLoops::control() const {
  return impl_->control ? &*impl_->control : nullptr;
}

Loop* EventLoops::control_loop() {
  return impl_->control_loop.get();
}

EventLoops::EventLoops(Simulation simulation) : impl_(std::make_unique<Impl>(PoolSizes())) {
  impl_->simulation.emplace(std::move(simulation));
}

const Simulation* EventLoops::simulation() const {
  return impl_->simulation ? &*impl_->simulation : nullptr;
}

EventLoops::~EventLoops() {
  stop();
}

std::size_t EventLoops::size() const {
  return impl_->loops.size();
}

Loop& EventLoops::loop(std::size_t index) {
  return *impl_->loops.at(index);
}

Executor& EventLoops::executor(std::size_t index) {
  return impl_->simulation ? impl_->simulation->executor : loop(index);
}

void EventLoops::prioritize_pulls() {
  for (WorkerPool* pool : {&impl_->sync, &impl_->metadata, &impl_->commit, &impl_->query, &impl_->maintenance}) {
    pool->lower_priority();
  }
}

void EventLoops::stop() {
  // Stop the pools first, so that the loops still run the completions that the pools post.
  for (WorkerPool* pool : {&impl_->disk, &impl_->sync, &impl_->metadata, &impl_->commit, &impl_->query, &impl_->auth,
                           &impl_->maintenance, &impl_->names, &impl_->programs, &impl_->probes}) {
    pool->stop();
  }
  if (impl_->threads.empty()) return;
  if (impl_->control_loop) impl_->control_loop->stop_soon();
  for (auto& loop : impl_->loops) loop->stop_soon();
  for (auto& thread : impl_->threads) thread.join();
  impl_->threads.clear();
}

namespace {

RootTask run_then_notify(Task<void> task, std::promise<void> ended) {
  {
    Task<void> body = std::move(task);
    co_await std::move(body);
  }
  ended.set_value();
}

}  // namespace

void run_and_wait(Executor& executor, Task<void> task) {
  run_until_stopped(executor, std::move(task), nullptr);
}

void run_until_stopped(Executor& executor, Task<void> task, const std::function<bool()>& stop) {
  HANSA_ASSERT(!executor.on_this_thread(), "a loop that waits for itself would deadlock");
  constexpr auto poll_interval = std::chrono::milliseconds(100);
  std::promise<void> ended;
  std::future<void> end = ended.get_future();
  TaskContext context(executor);
  RootTask root = run_then_notify(std::move(task), std::move(ended));
  root.handle.promise().context = &context;
  executor.post([handle = root.handle] { io::resume(handle); });
  while (end.wait_for(Duration::zero()) != std::future_status::ready && executor.step()) continue;
  while (stop && end.wait_for(poll_interval) != std::future_status::ready) {
    if (!stop()) continue;
    // Wait for the posted cancellation, because it uses `context` even if the task ends first.
    std::promise<void> cancelled;
    executor.post([&context, &cancelled] {
      context.cancel();
      cancelled.set_value();
    });
    cancelled.get_future().wait();
    break;
  }
  end.wait();
}

}  // namespace hansa::io::asio
