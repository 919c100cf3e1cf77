// Runner repeats the *rounds* of one background job (job_list.h). The job supplies only the work of one round:
//
//   scope.spawn("sweep", jobs::run(catalog, log, {.job = jobs::named("sweep-verdicts"), .period = interval,
//                                                 .failure = "failed to sweep"}, [this](auto&) { return sweep(); }));
//
// * A round begins only in the job's modes. When the mode changes to another, the round is cancelled.
// * After a temporary error, the next round begins as soon as the metadata store answers. A daily job therefore does
//   not lose a day to an outage of seconds. It never begins later than scheduled, because some jobs also do local work.
// * The runner holds the leadership, logs failures, and keeps the job's row in the catalog::JobTable.
// * A job that keeps failing is the problem `job_failing` (base/io/problems.h).
//
// Thread safety: use it on one executor. The catalog and the logger must outlive it.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/rate_limiter.h"
#include "catalog/catalog.h"
#include "catalog/jobs/job_list.h"
#include "catalog/jobs/task_leader.h"

namespace hansa::jobs {

inline constexpr io::Duration mode_check_interval = std::chrono::milliseconds(250);
inline constexpr io::Duration outage_check_interval = std::chrono::seconds(1);
// After so many failures in a row, the cause is probably not the metadata store, and the job returns to its schedule.
inline constexpr unsigned max_early_rounds = 5;
inline constexpr io::Duration at_once{};

struct Schedule {
  Job job;
  std::string instance = {};  // Names the rule or the store, if the job runs once for each.
  io::Duration period;        // The pause between the end of one round and the start of the next.
  // These replace the period before the first round, and after a failed one.
  std::optional<io::Duration> first = std::nullopt;
  std::optional<io::Duration> after_failure = std::nullopt;
  std::string_view failure;  // A string literal for the log.
  LogLevel level = LogLevel::warn;
  // For a job that new work wakes early. It waits for at most its argument, and returns false if it is cancelled. It is
  // not used for the pause `after_failure`.
  std::function<io::Task<bool>(io::Duration)> wait_for_work = nullptr;
};

// What the work of a round may ask of its runner.
class Round {
 public:
  using Leadership = std::optional<catalog::TaskLeadership>;

  // Like TaskLeader::hold() and hold_unless_slow(). Call them only once there is work, because a leadership costs a
  // lease. It lasts until resign(), or until the job stops. REQUIRES: the job has a Job::task.
  virtual io::Task<Result<Leadership>> lead() = 0;
  virtual io::Task<Result<Leadership>> lead_unless_slow() = 0;
  virtual void resign() = 0;
  // Makes the leadership end with this round, whatever its result.
  virtual void resign_at_end() = 0;

  // Replaces the pause after this round.
  virtual void next_in(io::Duration pause) = 0;
  // Does the same for a round that was not due. The status keeps the previous result.
  virtual void postpone(io::Duration pause) = 0;
  // Publishes an interim result of a round that lasts as long as its leadership. `error` is empty for a success.
  virtual void report(std::string error) = 0;

 protected:
  ~Round() = default;
};

using Work = std::function<io::Task<Result<void>>(Round&)>;

class Runner final : private Round {
 public:
  Runner(catalog::Catalog& catalog, Logger& log, Schedule schedule);
  ~Runner();  // Ends the leadership.
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;

  // Runs until the task is cancelled. It owns `work`, which may therefore be a coroutine lambda.
  io::Task<void> run(Work work);

 private:
  // What the current round has asked for or found.
  struct Requests {
    std::optional<io::Duration> pause;
    bool is_postponed = false;
    bool is_elsewhere = false;
    bool resigns = false;
  };

  io::Task<Result<Leadership>> lead() override;
  io::Task<Result<Leadership>> lead_unless_slow() override;
  void resign() override;
  void resign_at_end() override { round_.resigns = true; }
  void next_in(io::Duration pause) override { round_.pause = pause; }
  void postpone(io::Duration pause) override;
  void report(std::string error) override;

  bool is_allowed();
  io::Task<Result<void>> work_while_allowed(const Work& work);
  void finish_round(const Result<void>& result);
  void log_failure(const Error& error);
  void record_result(std::string error);
  void note_problem(bool may_be_temporary);
  void end_problem();
  void set_state(catalog::JobState state);
  // These end early if the task is cancelled.
  io::Task<void> await_mode();
  io::Task<void> await_work(io::Duration limit);
  io::Task<void> pause_after(Result<void> result);
  io::Task<Result<void>> await_metadata();

  catalog::Catalog& catalog_;
  Logger& log_;
  const Schedule schedule_;
  const std::string label_ = catalog::job_label(schedule_.job.name, schedule_.instance);
  TaskLeader leader_;
  catalog::JobStatus status_;
  const catalog::JobTable::Id row_;
  Requests round_;
  unsigned failures_ = 0;  // Consecutive ones.
  io::LogRateLimiter repeated_failures_;
};

// Runs a job with a Runner that ends with the task.
io::Task<void> run(catalog::Catalog& catalog, Logger& log, Schedule schedule, Work work);

}  // namespace hansa::jobs
