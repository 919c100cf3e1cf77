// PacingSchedule is the token bucket of a node's link. It decides which waiting transfer may send how many bytes next.
// One token is one byte. See docs/design/rollouts.md.
//
// The class performs no I/O and reads no clock, so its decisions are a function of the calls that it has received. It
// is not thread-safe. Pacer adds the lock, the timer and the waiting.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>

#include "base/bytes.h"
#include "net/http/pacing/pull_order.h"
#include "net/http/protocol/message.h"

namespace hansa::http {

// The tokens cover this part of the link's rate. The headers of Ethernet, IP and TCP need 6%.
inline constexpr double paced_fraction = 0.92;
// Background transfers, and the rotation through all waiting downloads, each get at least this part of the tokens.
inline constexpr double guaranteed_fraction = 0.1;
// Tokens are handed out at this interval, and one grant has at most the tokens of one interval.
inline constexpr io::Duration pacing_interval = std::chrono::milliseconds(5);
// The bucket holds the tokens of this time, which bounds a burst. Its debt has the same limit.
inline constexpr io::Duration max_pacing_burst = std::chrono::milliseconds(20);
// Transfers that take turns get grants of such a size that each has its turn within this time, but at least min_grant.
inline constexpr io::Duration rotation_period = std::chrono::seconds(2);
inline constexpr std::uint64_t min_grant = 1 * KiB;

// The rule by which a transfer gets tokens.
enum class PacingRule : std::uint8_t {
  background_share,  // The background transfer that has waited longest, from the guaranteed share.
  rotation,          // The other transfer that has waited longest, from the guaranteed share, so that none is silent.
  urgent,            // The transfer to a peer, or the small response, that has waited longest.
  earliest_pull,     // The earliest download of the earliest pull.
  leftover,          // The background transfer that has waited longest, because nothing else waits.
};
struct PacingState {
  bool urgent_waits = false;
  bool download_waits = false;
  bool background_waits = false;
  bool rotation_has_tokens = false;
  bool background_has_tokens = false;
};
// Returns the rule for the next grant, or nullopt if no transfer waits.
std::optional<PacingRule> choose_pacing_rule(const PacingState& state);

// One body that is being sent.
struct PacedBody {
  Priority priority = Priority::peer;
  std::shared_ptr<Pull> pull = nullptr;  // Set for Priority::interactive and Priority::download.
  std::uint64_t number = 0;              // Orders the downloads of one pull.
};

class PacingSchedule {
 public:
  using WaiterId = std::uint64_t;
  struct Grant {
    std::uint64_t bytes = 0;  // 0 if the transfer must wait.
    WaiterId waiter = 0;
    bool in_turn = true;  // False if the download gets the bytes only from the rotation.
  };

  // `link_rate` is in bytes per second, and must not be 0.
  explicit PacingSchedule(std::uint64_t link_rate);

  // Grants up to `wanted` bytes at once, or else adds a waiter that next() will return.
  Grant request(const PacedBody& body, std::uint64_t wanted, io::MonotonicTime now);
  // Returns the next waiter that may send and removes it, or returns nullopt if more time must pass.
  std::optional<Grant> next(io::MonotonicTime now);
  void remove(WaiterId waiter);
  bool has_waiters() const { return !urgent_.empty() || !downloads_.empty() || !background_.empty(); }

  // Takes back granted tokens for which the socket had no space.
  void give_back(const PacedBody& body, std::uint64_t bytes, io::MonotonicTime now);
  // Counts bytes that were sent without a grant, such as a header.
  void count(std::uint64_t bytes) { all_.add(-static_cast<double>(bytes)); }
  std::uint64_t max_grant() const { return max_grant_; }

 private:
  struct Bucket {
    double rate = 0;   // Tokens per second.
    double limit = 0;  // On the tokens, and on the debt.
    double tokens = 0;
    void add(double count);
  };
  using Rank = std::tuple<Pull::Place, std::uint64_t, WaiterId>;
  struct Waiter {
    PacedBody body;
    std::uint64_t wanted = 0;
    Rank rank = {};  // Its entry in ranks_, if it is a download.
  };
  using Queue = std::map<WaiterId, Waiter>;  // The first has waited longest.

  void refill(io::MonotonicTime now);
  io::Duration link_time(std::uint64_t bytes) const;
  Queue::iterator earliest_download();

  const std::uint64_t max_grant_;
  Bucket all_;
  Bucket rotation_share_;
  Bucket background_share_;
  io::MonotonicTime refilled_;
  WaiterId last_waiter_ = 0;
  Queue urgent_;
  Queue downloads_;
  Queue background_;
  std::set<Rank> ranks_;
};

}  // namespace hansa::http
