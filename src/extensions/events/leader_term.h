// LeaderTerm is the work of the leader from its election until it loses the leadership. It keeps the backlog equal to
// the outbox, runs a worker for each sink, stores their progress and removes finished records.
//
// Thread safety: use it on one executor. Await stop() before it is destroyed.
#pragma once

#include <cstdint>
#include <list>
#include <vector>

#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "catalog/jobs/feed_consumer.h"
#include "catalog/plan/plan.h"
#include "extensions/events/backlog.h"
#include "extensions/events/delivery.h"
#include "extensions/events/sink_worker.h"

namespace hansa::events {

class LeaderTerm {
 public:
  // `ports` must outlive this object.
  LeaderTerm(const DeliveryPorts& ports, catalog::TaskLeadership leadership, io::Executor& executor);

  // Loads the stored progress and starts the workers.
  io::Task<Result<void>> start();
  // Passes new records to the workers for about `span`.
  io::Task<Result<void>> follow(io::Duration span);
  // Stores the progress and removes records, unless nothing has changed. After an error, call it again later.
  io::Task<Result<void>> save();
  // Ends the workers. save() remains possible.
  io::Task<void> stop();
  // Updates the numbers of pending events in the statistics.
  void publish_pending() const;
  const catalog::TaskLeadership& leadership() const { return leadership_; }

 private:
  io::Task<Result<void>> read_changes();
  Progress progress() const;
  void count_overflow(const std::vector<std::uint64_t>& missed);

  const DeliveryPorts& ports_;
  const catalog::TaskLeadership leadership_;
  Backlog backlog_;
  Progress saved_;
  jobs::FeedConsumer feed_;
  std::list<SinkWorker> workers_;
  io::LogRateLimiter overflow_log_;
  io::TaskScope scope_;
};

}  // namespace hansa::events
