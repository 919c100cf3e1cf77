// Reader brings the view to the end of the log, for barriers and in the background, and detects a log that went back.
// Private to this module.
//
// Thread safety: sync(), wake() and waiting() may be used from any executor, the other methods only from the store's.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "meta/log/log_client.h"
#include "meta/log/tasks.h"
#include "meta/log/view.h"
#include "meta/replica/barrier_queue.h"

namespace hansa::meta::log {

class Reader {
 public:
  Reader(const StorePorts& ports, const Timings& timings, Health& health, LogClient& client, View& view)
      : ports_(ports), timings_(timings), health_(health), client_(client), view_(view) {}

  void start(io::TaskScope& scope);
  void close() { waiting_.end(stopping_error()); }

  // Waits for a round of reads that begins after this call and finds the end of the log. Yields the provider's errors.
  BarrierQueue::Wait sync() { return waiting_.wait(ports_.clock.monotonic() + timings_.barrier_deadline); }
  void wake() { wakeup_.notify(); }  // Starts a round without waiting for it.
  std::size_t waiting() const { return waiting_.size(); }

  // Records that `entry` has existed, so a log that ends earlier went back.
  void expect(std::uint64_t entry) { expected_ = std::max(expected_, entry); }
  std::uint64_t expected() const { return expected_; }
  void expect_trim_point(std::uint64_t number) { expected_trim_point_ = std::max(expected_trim_point_, number); }
  // Reads the first and the newest trim point and a sample of the view's latest entries again, and stops the store if
  // one is missing or different.
  io::Task<Result<void>> verify();

 private:
  struct Run {
    std::vector<std::string> items;
    bool reached_end = false;
  };
  io::Task<void> round_loop(io::TaskScope& scope);
  io::Task<void> read_with_long_limit();
  io::Task<void> verify_loop();
  io::Task<void> expire_loop();
  io::Task<Result<void>> catch_up();
  io::Task<Result<bool>> advance();
  io::Task<Result<Run>> read_run(std::uint64_t first);
  io::Task<Result<void>> look_ahead();
  io::Task<Result<void>> load();
  io::Task<Result<void>> verify_trim_points();
  io::Task<Result<void>> verify_entries(std::vector<Position> positions);
  std::vector<Position> sample_before(std::uint64_t last) const;

  const StorePorts& ports_;
  const Timings& timings_;
  Health& health_;
  LogClient& client_;
  View& view_;
  BarrierQueue waiting_;
  Wakeup wakeup_;
  Wakeup round_began_;
  std::uint64_t rounds_ = 0;  // The number of successful rounds.
  std::uint64_t expected_ = 0;
  std::uint64_t expected_trim_point_ = 0;
  std::uint64_t looked_ahead_ = 0;  // The last slot that look_ahead() has read.
  std::uint64_t sampled_ = 0;       // The sample of the next verify() begins after this entry.
  bool long_read_running_ = false;
  bool must_verify_ = true;
  Position verified_;  // The view's position at the last verify().
};

}  // namespace hansa::meta::log
