// CipherBudget limits how many bytes of large bodies one event loop encrypts and decrypts before it runs other work.
//
// A request needs many rounds of the loop, for example for a barrier. If each of 200 transfers could fill its socket in
// every round, a round would take a second on a busy processor, and clients would get no header in time. With the
// budget, a shortage of processor time only slows down the bodies. The transfers that find the budget spent form a
// queue, and each round resumes one of them. The length of a round therefore does not depend on their number.
//
// Thread safety: use it only on its loop's thread. It must outlive its tasks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/io/wait.h"

namespace hansa::http {

inline constexpr std::uint64_t cipher_bytes_per_round = 1024 * 1024;
inline constexpr std::uint64_t max_unbudgeted_bytes = 16 * 1024;  // A head or a body of this size does not wait.
// A loop has a second budget for the handshakes of its server, because a fleet opens hundreds of connections at once.
// A round has eight handshakes. With fewer, Go's clients open further connections while they wait for the first.
inline constexpr std::uint64_t cipher_bytes_per_handshake = cipher_bytes_per_round / 8;

class CipherBudget {
 public:
  void spend(std::uint64_t bytes) { spent_ += bytes; }
  // If this is true, a transfer awaits next_round() before it continues.
  bool is_spent() const { return spent_ >= cipher_bytes_per_round; }
  // Returns the number of transfers in next_round().
  std::size_t waiters() const { return queue_.size(); }

  // Waits for one round of the loop for each earlier waiter, and then renews the budget. It cannot be cancelled.
  io::Task<void> next_round() {
    auto turn = io::wait_for<bool>([this](io::Completion<bool> resume) -> io::Work {
      queue_.push_back(std::move(resume));
      if (queue_.size() == 1) queue_.front().complete(true);
      return nullptr;
    });
    co_await turn;
    queue_.pop_front();
    if (!queue_.empty()) queue_.front().complete(true);
    spent_ = 0;
  }

 private:
  std::uint64_t spent_ = 0;
  std::deque<io::Completion<bool>> queue_;  // The first one is completed, so its task resumes in the next round.
};

}  // namespace hansa::http
