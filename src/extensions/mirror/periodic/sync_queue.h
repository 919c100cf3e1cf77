// SyncQueue orders the work on many repositories of one upstream. It fetches the missing tags of all of them before it
// checks the stored ones, so that a limited number of requests is spent on new images first.
//
// Fetching may take days, and a moved tag must not wait for that. Checks therefore run beside it after max_check_delay.
//
// Thread safety: an object serves one call of run(). The clock must outlive it.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/io/wakeup.h"
#include "extensions/mirror/periodic/repository_sync.h"

namespace hansa::mirror::periodic {

inline constexpr std::size_t concurrent_repositories = 3;  // Per upstream and node. Overdue checks add one.
inline constexpr io::Duration max_check_delay = std::chrono::minutes(5);
// Limits memory. If the repositories that await their checks list more tags than this, checks go first.
inline constexpr std::size_t max_queued_tags = 200'000;
inline constexpr io::Duration first_failure_pause = std::chrono::seconds(1);
inline constexpr io::Duration max_failure_pause = std::chrono::seconds(30);

class SyncQueue {
 public:
  // The repositories have their names at the upstream.
  struct Assignment {
    std::function<RepositorySync()> make_sync;  // Is called for each step, so that new settings take effect.
    std::function<Result<std::optional<oci::RepositoryName>>()> next;  // Returns nullopt after the last one.
    // Is asked before the checks of a repository. If it returns false, they and `on_finished` are omitted.
    std::function<Result<bool>(const oci::RepositoryName&)> is_still_due;
    std::function<io::Task<Result<void>>(oci::RepositoryName, Tally)> on_finished;
    bool pauses_after_failures = false;  // If so, a growing pause follows each repository that failed as a whole.
  };

  SyncQueue(const io::Clock& clock, Assignment assignment) : clock_(clock), assignment_(std::move(assignment)) {}

  // Fails with ErrorCode::cancelled or with an error of the assignment. Some repositories are unfinished then.
  io::Task<Result<void>> run();

 private:
  struct Entry {
    RepositoryPlan plan;
    int open_steps = 1;  // Of fetching and checking. The last one finishes the repository.
  };
  struct Check {
    std::shared_ptr<Entry> entry;
    std::size_t tags = 0;
  };

  io::Task<Result<void>> fetch_all();
  io::Task<Result<void>> fetch(oci::RepositoryName remote);
  io::Task<Result<void>> fetch_and_check();
  io::Task<Result<void>> check_overdue();
  io::Task<Result<void>> check_all();
  io::Task<Result<void>> check_next();  // REQUIRES: `checks_` is not empty.
  io::Task<Result<void>> end_step(Entry& entry);

  const io::Clock& clock_;
  const Assignment assignment_;
  std::deque<Check> checks_;
  std::size_t queued_tags_ = 0;
  bool is_fetching_ = true;
  io::Wakeup changed_;  // A check was queued, or fetching has ended.
  io::Duration pause_{};
};

}  // namespace hansa::mirror::periodic
