// Dispatcher runs on every node that has sinks. It competes for the leadership of the task "events", and delivers the
// outbox while it is the leader. Each event reaches each sink at least once, in the order of the commits. See
// docs/design/events.md.
//
// Thread safety: use it on one executor.
#pragma once

#include <chrono>
#include <memory>

#include "base/io/scope.h"
#include "catalog/jobs/runner.h"
#include "extensions/events/delivery.h"
#include "extensions/events/leader_term.h"

namespace hansa::events {

// How often the leader stores its progress while events flow, and how often the other nodes look for a leader. After a
// crash, the events of this period are delivered again.
inline constexpr io::Duration progress_interval = std::chrono::seconds(1);
inline constexpr io::Duration final_save_timeout = std::chrono::seconds(2);

class Dispatcher {
 public:
  Dispatcher(DeliveryPorts ports, io::Executor& executor);

  void start();
  // Ends the delivery, stores the progress and gives up the leadership. Await it once, before the destructor.
  io::Task<void> stop();

 private:
  // Makes `term_` agree with the leadership.
  io::Task<Result<void>> update_term(jobs::Round& round);
  io::Task<Result<void>> work_for_one_interval(jobs::Round& round);
  void forget_term();

  const DeliveryPorts ports_;
  std::optional<jobs::Runner> runner_;  // It outlasts its task, because stop() needs the leadership.
  std::unique_ptr<LeaderTerm> term_;    // Null unless this node is the leader.
  io::TaskScope scope_;
};

}  // namespace hansa::events
