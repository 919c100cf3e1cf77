#include <sys/random.h>
#include <time.h>

#include <cerrno>
#include <thread>

#include "base/assert.h"
#include "base/io/asio/event_loops.h"

namespace hansa::io::asio {
namespace {

Duration read_clock(clockid_t id) {
  timespec now{};
  HANSA_ASSERT(::clock_gettime(id, &now) == 0, "clock_gettime must support this clock");
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

class RealClock final : public Clock {
 public:
  WallTime wall() const override { return WallTime(read_clock(CLOCK_REALTIME)); }
  MonotonicTime monotonic() const override { return {read_clock(CLOCK_MONOTONIC)}; }
  BootTime boot() const override { return {read_clock(CLOCK_BOOTTIME)}; }
  Duration oversleep(Duration time) const override {
    const MonotonicTime due = monotonic() + time;
    std::this_thread::sleep_for(time);
    return monotonic() - due;
  }
};

class KernelRandom final : public Random {
 public:
  void fill(Bytes out) override {
    while (!out.empty()) {
      const ssize_t count = ::getrandom(out.data(), out.size(), 0);
      if (count < 0 && errno == EINTR) continue;
      HANSA_ASSERT(count > 0, "getrandom failed; cannot generate secrets safely");
      out = out.subspan(static_cast<std::size_t>(count));
    }
  }
};

}  // namespace

std::unique_ptr<Clock> real_clock() {
  return std::make_unique<RealClock>();
}

std::unique_ptr<Random> real_random() {
  return std::make_unique<KernelRandom>();
}

}  // namespace hansa::io::asio
