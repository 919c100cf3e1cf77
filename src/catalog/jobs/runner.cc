#include "catalog/jobs/runner.h"

#include <utility>

#include "base/io/backoff.h"
#include "base/io/problems.h"
#include "base/io/wait.h"

namespace hansa::jobs {
namespace {

using catalog::JobState;

std::string task_name(const Schedule& schedule) {
  const std::string task(schedule.job.task);
  return task.ends_with('/') ? task + schedule.instance : task;
}

// A commit may meet a change of the mode before the runner has cancelled the round. Neither is a failure of the job.
bool is_failure(const Result<void>& result) {
  return !result && result.error().code != ErrorCode::cancelled && result.error().cause != ErrorCause::wrong_mode;
}

bool may_be_outage(const Error& error) {
  return error.code == ErrorCode::unavailable || error.code == ErrorCode::timeout || error.code == ErrorCode::ambiguous;
}

// A conflict is usually a command that does the same work, such as `hansa gc`.
bool may_pass(const Error& error) {
  return may_be_outage(error) || error.code == ErrorCode::conflict;
}

}  // namespace

Runner::Runner(catalog::Catalog& catalog, Logger& log, Schedule schedule)
    : catalog_(catalog),
      log_(log),
      schedule_(std::move(schedule)),
      leader_(catalog, task_name(schedule_)),
      status_{schedule_.job.name, schedule_.instance, schedule_.period, JobState::idle},
      row_(catalog.jobs().add(status_)) {}

Runner::~Runner() {
  end_problem();
  catalog_.jobs().remove(row_);
}

io::Task<void> Runner::run(Work work) {
  const io::TaskContext& task = co_await io::current_context();
  if (schedule_.first != at_once) co_await await_work(schedule_.first.value_or(schedule_.period));
  while (true) {
    if (!is_allowed()) co_await await_mode();
    if (task.cancelled()) co_return;
    round_ = {};
    set_state(JobState::running);
    Result<void> result = co_await work_while_allowed(work);
    if (task.cancelled()) co_return;
    finish_round(result);
    co_await pause_after(std::move(result));
  }
}

// A job that depends on the mode does not run while the mode cannot be read.
bool Runner::is_allowed() {
  if (schedule_.job.modes == catalog::modes::all) return true;
  const auto mode = catalog_.mode().current();
  return mode && schedule_.job.modes.contains(*mode);
}

io::Task<void> Runner::await_mode() {
  resign();
  end_problem();
  set_state(JobState::stopped);
  while (!is_allowed()) {
    if (!co_await io::sleep_for(mode_check_interval)) co_return;
  }
}

io::Task<Result<void>> Runner::work_while_allowed(const Work& work) {
  Round& round = *this;
  if (schedule_.job.modes == catalog::modes::all) co_return co_await work(round);
  io::TaskContext& outer = co_await io::current_context();
  io::TaskContext inner(outer.executor(), &outer);
  io::TimerId timer = 0;
  const std::function<void()> check_later = [&] {
    timer = outer.executor().start_timer(mode_check_interval, [&] { is_allowed() ? check_later() : inner.cancel(); });
  };
  check_later();
  Result<void> result = co_await work(round).in(inner);
  outer.executor().cancel_timer(timer);
  co_return result;
}

void Runner::finish_round(const Result<void>& result) {
  if (round_.resigns) resign();
  if (is_failure(result)) {
    ++failures_;
    log_failure(result.error());
    record_result(result.error().message);
    note_problem(may_pass(result.error()));
  } else if (result && !round_.is_postponed) {
    failures_ = 0;
    report("");
  } else if (result) {
    end_problem();  // Another member may have done the work.
  }
  set_state(round_.is_elsewhere ? JobState::elsewhere : JobState::idle);
}

void Runner::log_failure(const Error& error) {
  const bool is_new = !status_.last_result || status_.last_result->error != error.message;
  const bool is_due = repeated_failures_.count(catalog_.boot_time()).has_value();
  if ((!is_new && !is_due) || !log_.enabled(schedule_.level)) return;
  log_.write(schedule_.level, schedule_.failure, {{"job", label_}, {"error", error.message}}, error.where);
}

io::Task<void> Runner::pause_after(Result<void> result) {
  if (result || (schedule_.wait_for_work && !schedule_.after_failure)) {
    co_return co_await await_work(round_.pause.value_or(schedule_.period));
  }
  if (!is_allowed()) co_return;  // The interrupted round is repeated as soon as the mode allows.
  const io::Duration pause = round_.pause.value_or(schedule_.after_failure.value_or(schedule_.period));
  const bool repeats_early = is_failure(result) && may_be_outage(result.error()) && failures_ <= max_early_rounds;
  if (repeats_early && pause > outage_check_interval) {
    static_cast<void>(co_await io::with_deadline(pause, await_metadata()));
  } else {
    static_cast<void>(co_await io::sleep_for(pause));
  }
}

io::Task<void> Runner::await_work(io::Duration limit) {
  if (schedule_.wait_for_work) {
    co_await schedule_.wait_for_work(limit);
  } else {
    static_cast<void>(co_await io::sleep_for(limit));
  }
}

io::Task<Result<void>> Runner::await_metadata() {
  HANSA_CO_RETURN_IF_ERROR(
      co_await io::sleep_for(io::doubled(outage_check_interval, failures_ - 1, io::Duration::max())));
  while (!co_await catalog_.barrier()) {
    set_state(JobState::waiting);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(outage_check_interval));
  }
  co_return {};
}

io::Task<Result<Round::Leadership>> Runner::lead() {
  HANSA_ASSERT(!schedule_.job.task.empty(), "no member leads this job");
  Leadership leadership;
  // An attempt costs a lease and a barrier, and a look at the view nothing.
  if (!leader_.is_taken()) {
    HANSA_CO_TRY(leadership, co_await leader_.hold());
  }
  round_.is_elsewhere = !leadership;
  co_return leadership;
}

io::Task<Result<Round::Leadership>> Runner::lead_unless_slow() {
  if (!catalog_.peer_records().is_self_slow()) co_return co_await lead();
  resign();
  round_.is_elsewhere = true;
  co_return Leadership();
}

void Runner::resign() {
  leader_.release();
}

void Runner::postpone(io::Duration pause) {
  round_.pause = pause;
  round_.is_postponed = true;
}

void Runner::report(std::string error) {
  if (error.empty()) {
    if (!round_.is_elsewhere) catalog_.jobs().note_success(label_, io::unix_ms(catalog_.wall_time()));
    end_problem();
  } else {
    note_problem(/*may_be_temporary=*/true);
  }
  record_result(std::move(error));
}

// A job with a long period is a problem after one failure, because its second may come a day later.
void Runner::note_problem(bool may_be_temporary) {
  const io::Duration pause = schedule_.after_failure.value_or(schedule_.period);
  const bool is_final = pause > problems::default_min_duration && (!may_be_temporary || failures_ > max_early_rounds);
  problems::note_failure(log_, {.type = problems::named("job_failing"),
                                .instance = label_,
                                .text = "fails to run the job " + label_ + "; its log has the reason",
                                .min_duration = is_final ? io::Duration::zero() : problems::default_min_duration,
                                .lifetime = io::Duration::max()});
}

void Runner::end_problem() {
  problems::note_success(log_, problems::named("job_failing"), label_);
}

void Runner::record_result(std::string error) {
  status_.last_result = {catalog_.boot_time(), std::move(error)};
  catalog_.jobs().update(row_, status_);
}

void Runner::set_state(JobState state) {
  status_.state = state;
  catalog_.jobs().update(row_, status_);
}

io::Task<void> run(catalog::Catalog& catalog, Logger& log, Schedule schedule, Work work) {
  Runner runner(catalog, log, std::move(schedule));
  co_await runner.run(std::move(work));
}

}  // namespace hansa::jobs
