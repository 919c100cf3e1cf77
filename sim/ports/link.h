// SimLink is the outgoing link of one machine. It has a rate and a bounded queue, and TCP runs over it: a packet that
// the queue drops is sent again after a timeout, so a full link delays messages and does not lose them.
//
//   link.set({.rate = 125'000'000, .loss_per_mille = 50});
//   link.start_downloads(200, 30s);              // clients outside the simulation fill the link
//   executor.start_timer(link.send_message(), deliver);
//
// A link without a rate adds no delay and draws no random numbers.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/traffic.h"
#include "sim/ports/world.h"

namespace hansa::sim {

// The shortest retransmission timeout of Linux. It doubles each time that the same packet is lost.
inline constexpr io::Duration retransmission_timeout = std::chrono::milliseconds(200);
// Bounds the delay of a packet at 6.2 s plus the queue, so that checkers can require progress.
inline constexpr int max_losses_in_a_row = 5;

struct LinkOptions {
  std::uint64_t rate = 0;                              // Bytes per second. 0 means no limit.
  io::Duration queue = std::chrono::milliseconds(50);  // The time in which the link empties a full queue.
  std::uint64_t loss_per_mille = 0;                    // The packets that are dropped while the queue overflows.
};

class SimLink {
 public:
  SimLink(World& world, const std::string& name) : world_(world), random_(world.random("link of " + name)) {}

  void set(LinkOptions options) { options_ = options; }
  // Starts downloads that together fill the link for `duration`. They replace earlier ones. REQUIRES: a rate is set.
  void start_downloads(std::uint64_t count, io::Duration duration);

  // Each of these sends something now, and returns the time after which it has completely left the link.
  io::Duration send_message();  // One packet.
  io::Duration send_body(std::uint64_t bytes);

  // Returns the downloads as the machine's HTTP server would report them.
  io::Backlog backlog() const;
  // Returns the bytes of all bodies and downloads so far.
  std::uint64_t sent() const { return accepted_ - download_bytes_left(); }

 private:
  struct Downloads {
    std::uint64_t count = 0;
    std::uint64_t rate = 0;  // Of all together.
    io::Duration until{};
  };
  std::uint64_t running_downloads() const { return world_.now() < downloads_.until ? downloads_.count : 0; }
  std::uint64_t download_bytes_left() const;

  World& world_;
  SimRandom random_;
  LinkOptions options_;
  Downloads downloads_;
  io::Duration bodies_sent_at_{};  // When the link will have sent all bodies that it has accepted.
  std::uint64_t accepted_ = 0;     // Bytes.
};

}  // namespace hansa::sim
