// PullOrder decides which pull is the earliest. A pull is one client's downloads from one repository. See
// docs/design/rollouts.md.
//
// The place of a pull is the time of its first request. A pull that has had the whole link for max_turn while others
// waited moves to the back, so that a model of 50 GB does not block a small image. The same limit applies to all pulls
// of one client together, so that a client gains nothing by pulling from many repositories. As for all
// limits, the IPv6 addresses of one /64 network are one client, but each address has pulls of its own.
//
// The class performs no I/O and reads no clock. It is not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/clock.h"
#include "base/lru.h"

namespace hansa::http {

inline constexpr io::Duration max_turn = std::chrono::seconds(5);
// A pull keeps its place for this long between two downloads, because its client may be waiting at another member.
inline constexpr io::Duration max_pull_pause = std::chrono::minutes(10);
// Beyond this number, the pull with the oldest request is forgotten, and its next download begins at the back.
inline constexpr std::size_t max_known_pulls = 50'000;
// The small responses of one client go first for up to a twentieth of the link's time. Without this limit, a client
// could overtake all others by asking for a layer in small ranges.
inline constexpr int small_share_divisor = 20;
inline constexpr io::Duration small_share_window = std::chrono::seconds(2);

class Pull {
 public:
  // Lower is earlier. The second time orders the pulls of a client that has moved to the back.
  using Place = std::pair<io::MonotonicTime, io::MonotonicTime>;
  Place place() const;
  io::Duration age(io::MonotonicTime now) const { return now - began_; }

  // Adds `link_time` to the turns of the pull and of its client. A negative time returns what the pull did not use.
  void charge(io::Duration link_time, io::MonotonicTime now);
  // Returns true if a small response that needs `link_time` may go first, and then counts it for the client.
  bool admit_small(io::Duration link_time, io::MonotonicTime now);

 private:
  friend class PullOrder;
  struct Usage {
    io::Duration in_this_turn{};
    io::MonotonicTime moved_back{io::Duration::min()};
  };
  struct ClientUsage : Usage {
    io::MonotonicTime small_share_used_until;
  };

  io::MonotonicTime began_;
  io::MonotonicTime last_active_;
  Usage own_;
  std::shared_ptr<ClientUsage> client_;
};

class PullOrder {
 public:
  // Returns the pull of `client` from `repository`, and begins one if there is none. `age` says how long ago the pull
  // began at the member that redirected the client, and is zero without a redirect.
  std::shared_ptr<Pull> find(const std::string& client, std::string_view repository, io::Duration age,
                             io::MonotonicTime now);

 private:
  Lru<std::string, std::shared_ptr<Pull>> pulls_;
  Lru<std::string, std::shared_ptr<Pull::ClientUsage>> clients_;
};

}  // namespace hansa::http
