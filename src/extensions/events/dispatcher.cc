#include "extensions/events/dispatcher.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/rate_limiter.h"
#include "base/io/wait.h"

namespace hansa::events {
namespace {

constexpr std::string_view task_name = "events";

Result<bool> has_leader(catalog::Catalog& catalog) {
  return catalog.read(catalog::has_record, catalog::keys::task(task_name));
}

}  // namespace

Dispatcher::Dispatcher(DeliveryPorts ports, io::Executor& executor)
    : ports_(std::move(ports)), leader_(ports_.store, ports_.catalog, std::string(task_name)), scope_(executor) {}

void Dispatcher::start() {
  scope_.spawn("dispatch events", run());
}

io::Task<void> Dispatcher::run() {
  const io::TaskContext& context = co_await io::current_context();
  io::LogRateLimiter failure_log;
  while (!context.cancelled()) {
    const auto worked = co_await work_for_one_interval();
    if (worked || context.cancelled()) continue;
    if (failure_log.count(ports_.catalog.boot_time())) {
      ports_.log.warn("failed to process the outbox of events; trying again", {{"error", worked.error().message}});
    }
    static_cast<void>(co_await io::sleep_for(progress_interval));
  }
}

// An error leaves the term as it is, so that the sinks get no duplicates while the progress cannot be stored.
io::Task<Result<void>> Dispatcher::work_for_one_interval() {
  HANSA_CO_RETURN_IF_ERROR(co_await update_term());
  if (!term_) co_return co_await io::sleep_for(progress_interval);
  HANSA_CO_RETURN_IF_ERROR(co_await term_->follow(progress_interval));
  auto saved = co_await term_->save();
  term_->publish_pending();
  co_return saved;
}

io::Task<Result<void>> Dispatcher::update_term() {
  if (!term_) {  // An attempt to become the leader costs a lease and a barrier, and a look at the view nothing.
    HANSA_CO_TRY(const bool taken, has_leader(ports_.catalog));
    if (taken) co_return {};
  }
  const auto held = co_await leader_.hold_unless_slow();
  if (!held && held.error().code == ErrorCode::cancelled) co_return held.error();
  const std::optional<catalog::TaskLeadership> leadership = held.value_or(std::nullopt);
  if (term_ && leadership && leadership->create == term_->leadership().create) co_return {};
  if (term_) co_await term_->stop();
  forget_term();
  if (!held) {
    leader_.release();
    co_return held.error();
  }
  if (!leadership) co_return {};
  auto term = std::make_unique<LeaderTerm>(ports_, *leadership, scope_.executor());
  if (auto started = co_await term->start(); !started) {
    leader_.release();
    co_return started;
  }
  term_ = std::move(term);
  ports_.statistics.leader = true;
  ports_.log.info("began to deliver events", {{"sinks", ports_.sinks.size()}});
  co_return {};
}

void Dispatcher::forget_term() {
  term_.reset();
  ports_.statistics.leader = false;
  for (SinkStatistics& sink : ports_.statistics.sinks) {
    sink.pending = 0;
    sink.pending_seconds = 0;
  }
}

io::Task<void> Dispatcher::stop() {
  co_await scope_.close();
  if (term_) {
    co_await term_->stop();
    // A failure only causes duplicates.
    static_cast<void>(co_await io::with_deadline(final_save_timeout, term_->save()));
  }
  forget_term();
  leader_.release();
}

}  // namespace hansa::events
