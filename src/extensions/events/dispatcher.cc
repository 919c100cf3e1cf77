#include "extensions/events/dispatcher.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/rate_limiter.h"
#include "base/io/wait.h"

namespace hansa::events {

Dispatcher::Dispatcher(DeliveryPorts ports, io::Executor& executor) : ports_(std::move(ports)), scope_(executor) {}

void Dispatcher::start() {
  runner_.emplace(ports_.catalog, ports_.log,
                  jobs::Schedule{.job = jobs::named("deliver-events"),
                                 .period = progress_interval,
                                 .first = jobs::at_once,
                                 .failure = "failed to process the outbox of events; trying again"});
  scope_.spawn("dispatch events", runner_->run(std::bind_front(&Dispatcher::work_for_one_interval, this)));
}

// An error leaves the term as it is, so that the sinks get no duplicates while the progress cannot be stored.
io::Task<Result<void>> Dispatcher::work_for_one_interval(jobs::Round& round) {
  HANSA_CO_RETURN_IF_ERROR(co_await update_term(round));
  if (!term_) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await term_->follow(progress_interval));
  auto saved = co_await term_->save();
  term_->publish_pending();
  if (saved) round.next_in(jobs::at_once);
  co_return saved;
}

io::Task<Result<void>> Dispatcher::update_term(jobs::Round& round) {
  const auto held = co_await round.lead_unless_slow();
  if (!held && held.error().code == ErrorCode::cancelled) co_return held.error();
  const std::optional<catalog::TaskLeadership> leadership = held.value_or(std::nullopt);
  if (term_ && leadership && leadership->create == term_->leadership().create) co_return {};
  if (term_) co_await term_->stop();
  forget_term();
  if (!held) {
    round.resign();
    co_return held.error();
  }
  if (!leadership) co_return {};
  auto term = std::make_unique<LeaderTerm>(ports_, *leadership, scope_.executor());
  if (auto started = co_await term->start(); !started) {
    round.resign();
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
  runner_.reset();
}

}  // namespace hansa::events
