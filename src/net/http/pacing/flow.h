// A Flow counts the bytes that one connection writes, and holds its tokens if the node has a Pacer.
//
//   if (flow.allowed(size) == 0) co_await flow.wait_for_tokens(size);
//   flow.wrote(write(data, flow.allowed(size)));
//
// Thread safety: use it only on the thread of its connection.
#pragma once

#include <cstdint>
#include <optional>

#include "net/http/pacing/pacer.h"

namespace hansa::http {

// A body of up to this many bytes is small: 64 KiB, and the framing of its chunks.
inline constexpr std::uint64_t max_small_body = 65 * KiB;
// An answer with a body of up to this size never waits, because it may be the health check of a busy proxy.
inline constexpr std::uint64_t max_unpaced_answer = 1 * KiB;

class Flow {
 public:
  explicit Flow(Pacer* pacer) : pacer_(pacer) {}  // `pacer` may be null.

  // Begins a message whose body follows a head of `head` bytes. `length` is that of the body, or 0 if it is unknown.
  // The heads of downloads, and the first max_small_body bytes of transfers to peers, are counted but never wait.
  void begin(const Transfer& transfer, const std::string& client, std::uint64_t head, std::uint64_t length);
  // Begins a message that does not cross the link, and is therefore neither delayed nor counted by the pacer.
  void begin_local(std::uint64_t head, std::uint64_t length);
  void end();

  // Returns how many of `wanted` bytes may be written now.
  std::uint64_t allowed(std::uint64_t wanted) const { return body_ ? std::min(wanted, exempt_ + tokens_) : wanted; }
  // Returns false if the task is cancelled. REQUIRES: allowed() is 0.
  io::Task<bool> wait_for_tokens(std::uint64_t wanted);
  void wrote(std::uint64_t bytes);
  // Leaves the tokens to other connections, because the socket has no space.
  void socket_is_full();

  // These describe the current message, or the previous one after end().
  std::uint64_t body_written() const { return written_ - std::min(written_, head_); }
  std::uint64_t body_left() const { return length_ - std::min(length_, body_written()); }
  bool waits_for_tokens() const { return waits_; }
  bool waits_for_turn() const { return waits_ && !in_turn_; }

 private:
  void keep_tokens(std::uint64_t most);

  Pacer* const pacer_;
  std::optional<PacedBody> body_;  // Set while a message needs tokens.
  std::uint64_t exempt_ = 0;       // The bytes that it may still write without tokens.
  std::uint64_t tokens_ = 0;
  std::uint64_t head_ = 0;
  std::uint64_t length_ = 0;
  std::uint64_t written_ = 0;
  bool local_ = false;
  bool waits_ = false;
  bool in_turn_ = false;
};

}  // namespace hansa::http
