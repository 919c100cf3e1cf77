// Pacer keeps all that a node sends to clients and peers a little below the rate of its link (http.limits.bandwidth).
// The queue of the link then stays empty, and the node decides who goes first. PacingSchedule makes the decisions, and
// this class lets tasks wait for them. Connections use it through a Flow.
//
// Thread safety: may be used from any executor. It must outlive those executors, because it starts timers on them.
#pragma once

#include <map>
#include <optional>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "net/http/pacing/schedule.h"

namespace hansa::http {

class Pacer {
 public:
  using Grant = PacingSchedule::Grant;

  // `link_rate` is in bytes per second, and must not be 0. `clock` must outlive this object.
  Pacer(std::uint64_t link_rate, const io::Clock& clock) : clock_(clock), schedule_(link_rate) {}

  // Gives a body its place in the order. `client` is an IP address.
  PacedBody begin(const Transfer& transfer, const std::string& client);
  // Returns how long ago the pull of `client` from `repository` began, and begins one if there is none.
  io::Duration age_of_pull(const std::string& client, std::string_view repository);

  // Waits until `body` may send between 1 and `wanted` bytes. Grants 0 bytes if the task is cancelled.
  io::Task<Grant> take(const PacedBody& body, std::uint64_t wanted);
  // See PacingSchedule.
  void give_back(const PacedBody& body, std::uint64_t bytes);
  void count(std::uint64_t bytes);
  std::uint64_t max_grant() const;

 private:
  using Completion = io::Completion<Grant>;
  // A task asks the schedule before it suspends, so its grant may arrive before its completion does.
  struct Waiter {
    std::optional<Completion> completion;
    std::optional<Grant> grant;
  };

  Grant request(const PacedBody& body, std::uint64_t wanted, io::Executor& executor);
  io::Work attach(PacingSchedule::WaiterId id, Completion completion);
  void complete(const Grant& grant) HANSA_REQUIRES(mutex_);
  void hand_out_tokens() HANSA_REQUIRES(mutex_);
  void keep_timer_running(io::Executor& executor) HANSA_REQUIRES(mutex_);

  const io::Clock& clock_;
  mutable Mutex mutex_;
  PacingSchedule schedule_ HANSA_GUARDED_BY(mutex_);
  PullOrder pulls_ HANSA_GUARDED_BY(mutex_);
  std::map<PacingSchedule::WaiterId, Waiter> waiters_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t bodies_ HANSA_GUARDED_BY(mutex_) = 0;
  bool timer_runs_ HANSA_GUARDED_BY(mutex_) = false;
};

// Returns null if `link_rate` is 0, which stands for an absent key.
inline std::unique_ptr<Pacer> make_pacer(std::uint64_t link_rate, const io::Clock& clock) {
  return link_rate == 0 ? nullptr : std::make_unique<Pacer>(link_rate, clock);
}

}  // namespace hansa::http
