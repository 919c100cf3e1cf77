// SinkWorker sends the backlog to one sink, one event at a time and in the order of the commits. It repeats a failed
// attempt until it succeeds, the receiver refuses the event, or the record leaves the backlog.
//
// Thread safety: use it on the executor that owns the backlog.
#pragma once

#include <chrono>
#include <cstddef>

#include "base/io/rate_limiter.h"
#include "base/io/wakeup.h"
#include "extensions/events/backlog.h"
#include "extensions/events/delivery.h"

namespace hansa::events {

inline constexpr io::Duration first_retry_delay = std::chrono::milliseconds(250);  // Doubles with each attempt.
inline constexpr io::Duration max_retry_delay = std::chrono::seconds(5);
// An event is dropped after the receiver has refused it this many times. One refusal is not enough, because a proxy may
// answer wrongly for a moment.
inline constexpr int max_refusals = 3;
// After this many failures to read a large manifest, which take about a minute, its events are sent without it.
inline constexpr int max_manifest_reads = 16;

class SinkWorker {
 public:
  // `sink` is an index into `ports.sinks`. The referenced objects must outlive the worker.
  SinkWorker(const DeliveryPorts& ports, Backlog& backlog, std::size_t sink)
      : ports_(ports), backlog_(backlog), sink_(sink), statistics_(ports.statistics.sinks.at(sink)) {}

  // Runs until it is cancelled.
  io::Task<void> run();
  // Reports that the backlog has grown.
  void wake() { grown_.notify(); }

 private:
  io::Task<Result<void>> deliver_record(Position position);
  // These two fail only with ErrorCode::cancelled.
  io::Task<Result<void>> load_manifest(Record& record);
  io::Task<Result<void>> deliver_event(const Position& position, CloudEvent event);

  const DeliveryPorts& ports_;
  Backlog& backlog_;
  const std::size_t sink_;
  SinkStatistics& statistics_;
  io::Wakeup grown_;
  io::LogRateLimiter failure_log_;
  io::LogRateLimiter refusal_log_;
};

}  // namespace hansa::events
