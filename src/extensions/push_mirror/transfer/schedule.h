// Schedule decides which job of a rule runs next. A job that failed waits for a growing delay, and new changes take
// turns with the backlog, so neither delays the others. It performs no I/O and reads no clock. Not thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/io/clock.h"
#include "catalog/records/activity_records.h"
#include "extensions/push_mirror/state/records.h"

namespace hansa::push_mirror {

inline constexpr io::Duration first_job_retry = std::chrono::milliseconds(500);
inline constexpr io::Duration max_job_retry = std::chrono::minutes(5);
// A job that has run for slow_job_time no longer counts against the concurrency, so large images do not delay small
// ones. At most slow_job_factor times the concurrency run in all.
inline constexpr io::Duration slow_job_time = std::chrono::seconds(2);
inline constexpr std::size_t slow_job_factor = 4;

struct Job {
  oci::RepositoryName repository;
  std::optional<oci::Reference> reference;  // Of the item to copy. Unset for all deletes in the repository.
  auto operator<=>(const Job&) const = default;
};

class Schedule {
 public:
  explicit Schedule(std::size_t concurrency) : concurrency_(concurrency) {}

  // Makes the job due, or makes it run once more if it is running. The fresh jobs and the others each start in
  // the order of `pushed`, because the target's retention takes the order of arrival for that of the pushes.
  void add(const Job& job, bool is_fresh, catalog::PushOrder pushed = {});
  // Returns true if `job` runs as a part of the backlog, and so does an earlier push to its repository.
  bool would_overtake(const Job& job) const;
  // Returns a job that counts as running from now on, or nullopt if none may start.
  std::optional<Job> start(io::MonotonicTime now);
  // A job that is not `complete` runs again after a delay.
  void finish(const Job& job, bool complete, io::MonotonicTime now);
  // Ends all delays. The fresh jobs join the backlog, since they must not pass what failed in the same outage.
  void retry_all();
  // Makes the job due like add(). is_retrying() is then true until an attempt that starts after this call has finished.
  void retry(const Job& job, catalog::PushOrder pushed = {});
  bool is_retrying() const { return !queued_retries_.empty() || !running_retries_.empty(); }

 private:
  enum class Phase : std::uint8_t { queued, running, delayed };
  struct Entry {
    Phase phase = Phase::queued;
    bool again = false;
    std::uint64_t failures = 0;
    io::MonotonicTime time = {};  // When it started, or when it is due.
    catalog::PushOrder pushed = {};
  };
  void end_delays(io::MonotonicTime until);

  const std::size_t concurrency_;
  std::map<Job, Entry> entries_;
  // The fresh jobs, and the others. Those that are not `queued` are skipped. Equal keys keep their order.
  std::array<std::multimap<catalog::PushOrder, Job>, 2> queues_;
  std::size_t turn_ = 0;
  std::set<std::pair<io::MonotonicTime, Job>> delayed_;
  std::set<Job> running_backlog_;
  std::set<Job> queued_retries_;
  std::set<Job> running_retries_;
  std::multiset<io::MonotonicTime> starts_;  // Of the running jobs.
};

}  // namespace hansa::push_mirror
