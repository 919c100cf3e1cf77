#include "net/http/transport/body.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "base/io/wait.h"

namespace hansa::http {
namespace {

constexpr std::string_view continue_line = "HTTP/1.1 100 Continue\r\n\r\n";
constexpr std::size_t drain_buffer_bytes = 4 * 1024;
// Yield after this much framing, because tiny chunks are expensive to parse.
constexpr std::size_t framing_per_turn = 64 * 1024;
constexpr int drained_per_turn = 64;  // Yield after this many buffers, because a fast sender never causes a wait.

}  // namespace

IncomingBody::IncomingBody(Channel& channel, BodyFraming framing)
    : channel_(channel),
      what_(framing.what),
      phase_(framing.phase),
      chunked_(framing.chunked),
      until_close_(framing.until_close),
      expects_continue_(framing.expects_continue),
      left_(framing.until_close ? UINT64_MAX : framing.length),
      min_progress_(framing.min_progress) {}

bool IncomingBody::worth_draining(std::size_t limit) const {
  if (broken_) return false;
  if (finished()) return true;
  // A client that expects "100 Continue" may or may not send the body, so the start of the next request is unknown.
  return !expects_continue_ && left_ <= limit;
}

Step IncomingBody::take_data(Bytes out) {
  const std::string_view input = channel_.input();
  if (input.empty()) return channel_.stream.read(out);
  const std::size_t bytes = std::min(out.size(), input.size());
  std::memcpy(out.data(), input.data(), bytes);
  channel_.consume(bytes);
  return {.kind = Step::Kind::moved, .bytes = bytes};
}

Result<Step> IncomingBody::try_framing() {
  if (channel_.input().empty()) {
    const Step step = channel_.fill();
    if (step.kind != Step::Kind::moved) return step;
  }
  HANSA_TRY(const std::size_t used, decoder_.take_framing(channel_.input()));
  channel_.consume(used);
  framed_ += used;
  return Step{.kind = Step::Kind::moved, .bytes = used};
}

Result<Step> IncomingBody::try_read(Bytes out, std::size_t& got) {
  while (got < out.size()) {
    if (got > 0 && framed_ >= framing_per_turn) break;
    const std::uint64_t left = chunked_ ? decoder_.data_left() : left_;
    if (left == 0) {
      if (finished()) break;
      HANSA_TRY(const Step step, try_framing());
      if (step.kind != Step::Kind::moved) return step;
      continue;
    }
    const Step step = take_data(out.subspan(got, std::min<std::uint64_t>(left, out.size() - got)));
    if (step.kind != Step::Kind::moved) return step;
    got += step.bytes;
    received_ += step.bytes;
    progress_ += step.bytes;
    channel_.loop.count_received(step.bytes);
    if (chunked_) {
      decoder_.consume_data(step.bytes);
    } else {
      left_ -= step.bytes;
    }
  }
  return Step{.kind = Step::Kind::moved, .bytes = got};
}

Tick IncomingBody::next_deadline() {
  if (progress_ >= min_progress_) progress_ = waited_ = 0;
  return std::min(channel_.loop.idle_timer.deadline(channel_.limits().transfer_timeout) - waited_, last_);
}

Error IncomingBody::wait_error(Wake wake) const {
  Error error = wake_error(wake, what_);
  if (wake == Wake::timeout && progress_ > 0) {
    error.message = fmt::format("{} is arriving too slowly: {} bytes within the read timeout, but the minimum is {}",
                                what_, progress_, min_progress_);
  }
  return error;
}

io::Task<Result<std::size_t>> IncomingBody::read(Bytes out) {
  if (broken_) co_return make_error(ErrorCode::disconnected, std::string(what_) + " has failed already");
  if (finished() || out.empty()) co_return std::size_t{0};
  const io::InPhase phase(co_await io::current_context(), phase_);
  if (framed_ >= framing_per_turn) {
    framed_ = 0;
    co_await io::yield();
  }
  if (std::exchange(expects_continue_, false) && channel_.input().empty()) {
    auto sent = co_await channel_.send(as_bytes(continue_line), {}, false);
    broken_ = !sent;
    HANSA_CO_RETURN_IF_ERROR(std::move(sent));
  }
  const bool is_budgeted = channel_.stream.tls() && (chunked_ ? received_ : left_) > max_unbudgeted_bytes;
  CipherBudget& budget = channel_.loop.cipher_budget;
  std::size_t got = 0;
  for (;;) {
    if (is_budgeted && budget.is_spent()) co_await budget.next_round();
    const auto step = try_read(out, got);
    if (is_budgeted) budget.spend(got);
    broken_ = !step;
    if (!step) co_return step.error();
    if (got > 0 || finished()) co_return got;
    if (until_close_ && step->kind == Step::Kind::end) {
      left_ = 0;
      co_return std::size_t{0};
    }
    broken_ = !step->would_block();
    if (broken_) co_return step_error(*step, what_);
    const Tick began = channel_.loop.idle_timer.now();
    const Wake wake = co_await channel_.wait(*step, next_deadline());
    waited_ += channel_.loop.idle_timer.now() - began;
    broken_ = wake != Wake::ready;
    if (broken_) co_return wait_error(wake);
  }
}

bool IncomingBody::discard_arrived(std::size_t limit) {
  std::vector<std::byte> buffer(drain_buffer_bytes);
  while (!broken_ && !finished()) {
    if (received_ > limit) return false;
    std::size_t got = 0;
    const auto step = try_read(buffer, got);
    if (step && step->would_block()) break;
    broken_ = !step || step->kind != Step::Kind::moved;
  }
  return !broken_;
}

io::Task<bool> IncomingBody::drain(std::size_t limit) {
  if (!worth_draining(limit)) co_return false;
  if (finished()) co_return true;
  last_ = channel_.loop.idle_timer.deadline(channel_.limits().header_timeout);
  std::vector<std::byte> buffer(drain_buffer_bytes);
  std::size_t drained = 0;
  int reads = 0;
  while (!finished() && drained <= limit && channel_.loop.idle_timer.now() <= last_) {
    if (channel_.input().empty()) channel_.release();  // Frees a buffer that a large head has grown.
    const auto bytes = co_await read(buffer);
    if (!bytes) co_return false;
    drained += *bytes;
    if (++reads % drained_per_turn == 0) co_await io::yield();
  }
  co_return finished();
}

}  // namespace hansa::http
