#include "net/http/transport/socket.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <boost/asio/posix/stream_descriptor.hpp>

#include "base/io/asio/native.h"

namespace hansa::http {

namespace {

constexpr Tick queue_checks_per_timeout = 8;

}  // namespace

using Descriptor = boost::asio::posix::stream_descriptor;

struct Socket::Native {
  Native(io::asio::Loop& loop, int fd) : descriptor(io::asio::native(loop), fd) {}
  Descriptor descriptor;
};

Socket::Socket(io::asio::Loop& loop, int descriptor)
    : descriptor_(descriptor), native_(std::make_unique<Native>(loop, descriptor)) {}

Socket::~Socket() {
  HANSA_ASSERT(wait_ == nullptr, "a task still waits for this socket");
}

int Socket::release() {
  return native_->descriptor.release();
}

void Socket::interrupt(Wake reason) {
  if (wait_ == nullptr) return;
  wait_->result_ = reason;
  boost::system::error_code ignored;
  native_->descriptor.cancel(ignored);
}

void Socket::expire(Tick now) {
  if (wait_ == nullptr || wait_->deadline_ == no_deadline) return;
  if (wait_->direction_ == Ready::write) wait_->check_send_queue(now);
  if (wait_->deadline_ < now) interrupt(Wake::timeout);
}

// A socket becomes writable only after much of its send queue has drained, which can take a slow reader minutes. A
// shrinking queue therefore counts as progress.
void Socket::Wait::check_send_queue(Tick now) {
  if (now < next_check_) return;
  if (next_check_ == 0) limit_ = std::max<Tick>(deadline_ - std::min(deadline_, now), 1);
  next_check_ = now + std::max<Tick>(limit_ / queue_checks_per_timeout, 1);
  int queued = 0;
  if (::ioctl(socket_.descriptor_, SIOCOUTQ, &queued) != 0) return;
  if (queued < queued_) deadline_ = now + limit_;
  queued_ = queued;
}

void Socket::Wait::start() {
  HANSA_ASSERT(socket_.wait_ == nullptr, "a socket is waited for by one task at a time");
  socket_.wait_ = this;
  const auto type = direction_ == Ready::read ? Descriptor::wait_read : Descriptor::wait_write;
  // Capturing `this` is safe, because the awaiting coroutine frame lives until the handler has run.
  socket_.native_->descriptor.async_wait(type, [this](const boost::system::error_code& error) { finish(!error); });
}

void Socket::Wait::finish(bool ready) {
  socket_.wait_ = nullptr;
  if (ready) result_ = Wake::ready;
  context_->end_wait();
  io::resume(handle_);
}

}  // namespace hansa::http
