// CipherBudget limits how many bytes of large bodies one event loop encrypts and decrypts before it runs other work.
//
// A request needs many rounds of the loop, for example for a barrier. If each of 200 transfers could fill its socket in
// every round, a round would take a second on a busy processor, and clients would get no header in time. With the
// budget, a shortage of processor time only slows down the bodies. The transfers use the budget in turn.
//
// Thread safety: use it only on its loop's thread. It must outlive its tasks.
#pragma once

#include <cstdint>

#include "base/io/wait.h"

namespace hansa::http {

inline constexpr std::uint64_t cipher_bytes_per_round = 512 * 1024;
// Each waiting transfer is resumed in every round. The budget grows with their number, which bounds that overhead.
inline constexpr std::uint64_t cipher_bytes_per_waiter = 4 * 1024;
inline constexpr std::uint64_t max_unbudgeted_bytes = 16 * 1024;  // A head or a body of this size does not wait.
// A loop has a second budget for the handshakes of its server, because a fleet opens hundreds of connections at once. A
// step of a handshake counts as this many bytes, which take about as long as an expensive key exchange.
inline constexpr std::uint64_t cipher_bytes_per_handshake_step = 512 * 1024;

class CipherBudget {
 public:
  void spend(std::uint64_t bytes) { spent_ += bytes; }
  // If this is true, a transfer awaits next_round() before it continues.
  bool is_spent() const { return renewing_ || spent_ >= cipher_bytes_per_round + waiters_ * cipher_bytes_per_waiter; }

  io::Task<void> next_round() {
    ++waiters_;
    while (renewing_) co_await io::yield();
    --waiters_;
    if (!is_spent()) co_return;
    renewing_ = true;
    co_await io::yield();
    renewing_ = false;
    spent_ = 0;
    co_await io::yield();  // The waiters go first, so that a fast client cannot take every round.
  }

 private:
  std::uint64_t spent_ = 0;
  std::uint64_t waiters_ = 0;
  bool renewing_ = false;
};

}  // namespace hansa::http
