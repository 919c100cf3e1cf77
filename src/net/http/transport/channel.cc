#include "net/http/transport/channel.h"

#include <algorithm>
#include <cstring>

#include "net/http/transport/send_queue.h"

namespace hansa::http {

Error wake_error(Wake wake, std::string_view what) {
  if (wake == Wake::timeout) {
    return make_error(ErrorCode::timeout, "the transfer of " + std::string(what) + " stalled and timed out");
  }
  return make_error(ErrorCode::cancelled, std::string(what) + " was interrupted by shutdown or cancellation");
}

Error step_error(const Step& step, std::string_view what) {
  std::string message = "the remote side closed the connection during " + std::string(what);
  if (step.error != 0) message += std::string(" (") + std::strerror(step.error) + ")";
  return make_error(ErrorCode::disconnected, std::move(message));
}

void Channel::consume(std::size_t bytes) {
  begin_ += bytes;
  if (begin_ == end_) begin_ = end_ = 0;
}

Step Channel::fill() {
  if (buffer_ == nullptr) {
    buffer_ = loop.buffers.acquire();
    capacity_ = input_buffer_bytes;
    begin_ = end_ = 0;
  }
  if (end_ == capacity_) {
    HANSA_ASSERT(begin_ > 0, "a full buffer must grow before it takes more");
    std::memmove(buffer_.get(), buffer_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  const Step step = stream.read({buffer_.get() + end_, capacity_ - end_});
  end_ += step.bytes;
  return step;
}

void Channel::grow(std::size_t limit) {
  constexpr std::size_t factor = 4;
  const std::size_t larger = std::min(capacity_ * factor, limit);
  HANSA_ASSERT(larger > capacity_, "the scanner refuses what does not fit the largest buffer");
  auto buffer = make_memory(larger);
  const std::size_t bytes = end_ - begin_;
  std::memcpy(buffer.get(), buffer_.get() + begin_, bytes);
  release();
  buffer_ = std::move(buffer);
  capacity_ = larger;
  end_ = bytes;
}

void Channel::release() {
  if (buffer_ != nullptr && capacity_ == input_buffer_bytes) loop.buffers.release(std::move(buffer_));
  buffer_.reset();
  capacity_ = begin_ = end_ = 0;
}

io::Task<Result<void>> Channel::send(ConstBytes first, ConstBytes second, bool more, std::string_view what) {
  while (!first.empty() || !second.empty()) {
    const std::size_t left = first.size() + second.size();
    if (flow.allowed(left) == 0) {
      if (!co_await flow.wait_for_tokens(left)) co_return wake_error(Wake::cancelled, what);
    }
    const bool is_budgeted = stream.tls() && left > max_unbudgeted_bytes;
    if (is_budgeted && loop.cipher_budget.is_spent()) co_await loop.cipher_budget.next_round();
    const std::size_t allowed = flow.allowed(left);
    const std::size_t of_first = std::min(allowed, first.size());
    const std::array<iovec, 2> parts = {iovec{const_cast<std::byte*>(first.data()), of_first},
                                        iovec{const_cast<std::byte*>(second.data()), allowed - of_first}};
    const ConstBytes next = of_first > 0 ? first.first(of_first) : second.first(allowed);
    const bool is_batch = next.size() > tls_record_bytes && stream.encrypts();
    const Step step = is_batch
                          ? stream.write_batch(next.first(stream.batch_size(next.size())), loop.buffers.tls_batch())
                          : stream.write(parts, more);
    flow.wrote(step.bytes);
    if (is_budgeted) loop.cipher_budget.spend(step.bytes);
    const std::size_t from_first = std::min(step.bytes, first.size());
    first = first.subspan(from_first);
    second = second.subspan(step.bytes - from_first);
    if (step.kind != Step::Kind::moved) HANSA_CO_RETURN_IF_ERROR(co_await await_space(step, what));
  }
  co_return {};
}

io::Task<Result<void>> Channel::await_space(Step step, std::string_view what) {
  flow.socket_is_full();
  for (; step.would_block(); step = stream.flush()) {
    const Wake wake = co_await wait(step, loop.idle_timer.deadline(limits().transfer_timeout));
    // A full link can lose the same packet for minutes, which is not a fault of the reader.
    const bool is_lost = wake == Wake::timeout && inspect_send_queue(stream.socket().descriptor()).held_by_network;
    lossy_timeouts_ = is_lost ? lossy_timeouts_ + 1 : 0;
    if (wake == Wake::ready || (is_lost && lossy_timeouts_ < max_lossy_timeouts)) continue;
    failed_ = wake == Wake::timeout;
    co_return wake_error(wake, what);
  }
  failed_ = step.kind != Step::Kind::moved;
  if (failed_) co_return step_error(step, what);
  co_return {};
}

}  // namespace hansa::http
