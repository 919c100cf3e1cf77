// A Channel is a connection's Stream together with its input buffer and idle timeouts. The server and the client read
// and write heads and bodies through it. Use it only on the loop's thread.
#pragma once

#include <array>
#include <string_view>

#include "net/http/pacing/flow.h"
#include "net/http/transport/loop_context.h"
#include "net/http/transport/stream.h"

namespace hansa::http {

// A write fails after this many transfer timeouts in a row if the network loses its packets, and after one if the
// receiver does not read.
inline constexpr int max_lossy_timeouts = 5;

class Channel {
 public:
  Channel(LoopContext& context, int descriptor)
      : loop(context),
        stream(context.loop, descriptor),
        flow(context.pacer),
        timer_entry_(context.idle_timer.add(stream.socket())) {}
  ~Channel() {
    release();
    loop.idle_timer.remove(timer_entry_);
  }
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  LoopContext& loop;
  Stream stream;
  Flow flow;

  const Limits& limits() const { return loop.limits; }
  // Waits until `step` can be retried. REQUIRES: step.would_block().
  Socket::Wait wait(const Step& step, Tick deadline) {
    return stream.socket().wait(step.kind == Step::Kind::want_write ? Ready::write : Ready::read, deadline);
  }

  // Returns the bytes that were received but not yet consumed.
  std::string_view input() const { return {reinterpret_cast<const char*>(buffer_.get()) + begin_, end_ - begin_}; }
  void consume(std::size_t bytes);
  bool input_full() const { return end_ - begin_ == capacity_; }
  // Receives into the free part of the buffer, first taking one from the pool if necessary. REQUIRES: there is no
  // buffer, or !input_full().
  Step fill();
  // Enlarges the buffer, up to `limit` bytes. REQUIRES: `limit` exceeds the current capacity.
  void grow(std::size_t limit);
  // Releases the buffer and discards its contents.
  void release();

  // Writes both parts completely. Fails if a wait exceeds the transfer timeout. `what` names the data in errors.
  io::Task<Result<void>> send(ConstBytes first, ConstBytes second, bool more, std::string_view what = "the response");
  // Handles a write that did not return `moved`: waits until the socket has space and the stream has nothing left to
  // flush, or fails like send().
  io::Task<Result<void>> await_space(Step step, std::string_view what);
  // Returns true if a write has failed because of the remote side, as opposed to the source of the bytes.
  bool has_failed() const { return failed_; }

 private:
  IdleTimer::Entry timer_entry_;
  Buffer buffer_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  int lossy_timeouts_ = 0;
  bool failed_ = false;
};

// Convert a failed wait or step to an Error. `what` names the data, such as "the request body".
Error wake_error(Wake wake, std::string_view what);
Error step_error(const Step& step, std::string_view what);

}  // namespace hansa::http
