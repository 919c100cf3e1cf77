#include <boost/asio/post.hpp>
#include <utility>

#include "base/assert.h"
#include "base/io/asio/native.h"

namespace hansa::io::asio {

// This concurrency hint lets Asio queue work from the loop's own thread without locking.
constexpr int kThreadsPerContext = 1;

namespace {
thread_local Loop* running_loop = nullptr;
}  // namespace

Loop* Loop::of_this_thread() {
  return running_loop;
}

Loop::Loop(Submit submit)
    : submit_(std::move(submit)), context_(kThreadsPerContext), guard_(boost::asio::make_work_guard(context_)) {}

Loop::~Loop() = default;

void Loop::post(Work work) {
  boost::asio::post(context_, std::move(work));
}

TimerId Loop::start_timer(Duration delay, Work fire) {
  const TimerId id = ++last_timer_;
  boost::asio::steady_timer timer(context_);
  // Saturate, because an overflowing expiry time would fire immediately.
  const auto now = boost::asio::steady_timer::clock_type::now();
  const auto max_delay = boost::asio::steady_timer::time_point::max() - now;
  timer.expires_at(delay < max_delay ? now + delay : boost::asio::steady_timer::time_point::max());
  const auto [entry, inserted] = timers_.try_emplace(id, std::move(timer), std::move(fire));
  HANSA_ASSERT(inserted, "timer ids are unique");
  // The wait may already have completed when the timer is cancelled, so fired() checks the id, not the error code.
  entry->second.timer.async_wait([this, id](const boost::system::error_code&) { fired(id); });
  return id;
}

void Loop::fired(TimerId id) {
  const auto found = timers_.find(id);
  if (found == timers_.end()) return;
  Work fire = std::move(found->second.fire);
  timers_.erase(found);
  fire();
}

void Loop::cancel_timer(TimerId id) {
  timers_.erase(id);
}

void Loop::run_blocking(Pool pool, Work work) {
  submit_(pool, std::move(work));
}

bool Loop::on_this_thread() const {
  return guard_.get_executor().running_in_this_thread();
}

void Loop::run() {
  running_loop = this;
  context_.run();
  running_loop = nullptr;
}

void Loop::stop_soon() {
  boost::asio::post(context_, [this] {
    guard_.reset();
    context_.stop();
  });
}

}  // namespace hansa::io::asio
