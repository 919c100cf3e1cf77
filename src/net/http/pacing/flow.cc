#include "net/http/pacing/flow.h"

#include <algorithm>

namespace hansa::http {
namespace {

// After a write that would block, OpenSSL must be given the same record again.
constexpr std::uint64_t max_tls_record = 16 * KiB;
// paced_fraction allows only for the headers of full packets.
constexpr std::uint64_t short_packet_overhead = 100;

}  // namespace

void Flow::begin(const Transfer& transfer, const std::string& client, std::uint64_t head, std::uint64_t length) {
  head_ = head;
  length_ = length;
  written_ = 0;
  if (pacer_ == nullptr) return;
  const bool is_small = length > 0 && length <= max_small_body;
  const bool is_answer = transfer.priority == Priority::interactive && length > 0;
  if (is_answer ? length <= max_unpaced_answer : is_small && transfer.priority == Priority::peer) return;
  // The head of an answer takes tokens too, so that it is written together with the body.
  exempt_ = is_answer ? 0 : head + (transfer.priority == Priority::peer ? max_small_body : 0);
  in_turn_ = false;
  body_ = pacer_->begin(transfer, client);
  if (is_small && transfer.priority == Priority::download) body_->priority = Priority::interactive;
}

void Flow::begin_local(std::uint64_t head, std::uint64_t length) {
  head_ = head;
  length_ = length;
  written_ = 0;
  local_ = true;
}

void Flow::end() {
  local_ = false;
  keep_tokens(0);
  body_.reset();
  length_ = exempt_ = 0;
}

io::Task<bool> Flow::wait_for_tokens(std::uint64_t wanted) {
  waits_ = true;
  const Pacer::Grant grant = co_await pacer_->take(*body_, wanted);
  waits_ = false;
  tokens_ = grant.bytes;
  in_turn_ = grant.in_turn;
  co_return tokens_ > 0;
}

void Flow::wrote(std::uint64_t bytes) {
  written_ += bytes;
  if (pacer_ == nullptr || local_ || bytes == 0) return;
  if (tokens_ > 0) {
    tokens_ -= bytes;
    return;
  }
  exempt_ -= std::min(exempt_, bytes);
  pacer_->count(bytes + short_packet_overhead);
}

void Flow::socket_is_full() {
  keep_tokens(max_tls_record);
}

void Flow::keep_tokens(std::uint64_t most) {
  if (tokens_ > most) pacer_->give_back(*body_, std::exchange(tokens_, most) - most);
}

}  // namespace hansa::http
