// Loop is an Executor backed by one io_context and one thread. Only `net/http` and this module's .cc files may include
// this header. All other code uses io::Executor, which also documents the threading rules.
//
// Posting from the loop's own thread makes no system call.
#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <unordered_map>

#include "base/io/executor.h"

namespace hansa::io::asio {

class Loop final : public Executor {
 public:
  // Passes blocking work to a pool. Must be thread-safe.
  using Submit = std::function<void(Pool, Work)>;
  explicit Loop(Submit submit);
  ~Loop() override;
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  void post(Work work) override;
  TimerId start_timer(Duration delay, Work fire) override;
  void cancel_timer(TimerId id) override;
  void run_blocking(Pool pool, Work work) override;
  bool on_this_thread() const override;

  static Loop* of_this_thread();  // Returns null unless the calling thread is inside run().
  boost::asio::io_context& context() { return context_; }
  // Runs the loop on the calling thread until stop_soon() is called.
  void run();
  // Makes run() return after the work posted so far. Thread-safe.
  void stop_soon();

 private:
  struct Timer {
    boost::asio::steady_timer timer;
    Work fire;
  };
  void fired(TimerId id);

  Submit submit_;
  boost::asio::io_context context_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> guard_;
  // Never iterated, so its order cannot affect behavior.
  std::unordered_map<TimerId, Timer> timers_;
  TimerId last_timer_ = 0;
};

inline boost::asio::io_context& native(Loop& loop) {
  return loop.context();
}

}  // namespace hansa::io::asio
