// What a node sends to and receives from its clients and peers. The HTTP servers and clients write these figures. The
// metrics, the status and the choice of redirects read them. See docs/design/rollouts.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "base/io/clock.h"
#include "base/mutex.h"

namespace hansa::io {

// Why a response ended before its last byte.
enum class CutReason : std::uint8_t {
  client_left,     // The client closed or reset the connection.
  client_stalled,  // The client read nothing for the transfer timeout.
  shutdown,        // The node stopped, and the response outlasted http.shutdownTimeout.
  source_failed,   // A disk, a peer, a bucket or an upstream did not supply the remaining bytes.
  wrong_content,   // The content does not match its digest or its checksums.
};
// The names in the access log and in the metrics, in the order of the enumeration.
inline constexpr std::array<std::string_view, 5> cut_reason_names = {"client_left", "client_stalled", "shutdown",
                                                                     "source_failed", "wrong_content"};
constexpr std::string_view name_of(CutReason reason) {
  return cut_reason_names[std::to_underlying(reason)];
}

// One response adds at most this many bytes to the load of a node, so that a client that needs hours for 50 GB does not
// keep all other clients away from the node.
inline constexpr std::uint64_t max_load_per_response = 256ULL * 1024 * 1024;
// Without a configured rate, the link counts as full when the network holds back this many responses at once. Fewer
// responses may only have a distant client.
inline constexpr std::uint64_t min_responses_on_full_link = 8;

// The responses that a node is sending at one moment. A download is a response that carries a blob to a client.
struct Backlog {
  std::uint64_t running = 0;      // Downloads that are being sent.
  std::uint64_t waiting = 0;      // Downloads that wait for their first byte, or for their turn on a paced link.
  std::uint64_t bytes_to_go = 0;  // The bytes of all responses, also to peers, that their receivers do not have yet.
  std::uint64_t load = 0;         // Like bytes_to_go, with at most max_load_per_response for each response.
  // These two are the highest counts of the last seconds, so that the verdict below does not flap.
  std::uint64_t held_by_network = 0;  // Responses whose receivers would take more bytes than the network carries.
  std::uint64_t held_by_pacing = 0;   // Responses that wait because of http.limits.bandwidth.
  bool short_of_cpu = false;  // An event loop gets less CPU time than its connections need. Only reports use it.

  // Returns true if the node has more to send than its link carries. A full link is not a fault of the node.
  bool is_link_full() const { return held_by_pacing > 0 || held_by_network >= min_responses_on_full_link; }

  bool operator==(const Backlog&) const = default;
  Backlog& operator+=(const Backlog& other) {
    running += other.running;
    waiting += other.waiting;
    bytes_to_go += other.bytes_to_go;
    load += other.load;
    held_by_network += other.held_by_network;
    held_by_pacing += other.held_by_pacing;
    short_of_cpu = short_of_cpu || other.short_of_cpu;
    return *this;
  }
};

// Thread safety: all methods are thread-safe.
class Traffic {
 public:
  // The body bytes since the process started, without headers and framing. They grow during a transfer.
  void add_sent(std::uint64_t bytes) { sent_.fetch_add(bytes, std::memory_order_relaxed); }
  void add_received(std::uint64_t bytes) { received_.fetch_add(bytes, std::memory_order_relaxed); }
  std::uint64_t sent() const { return sent_.load(std::memory_order_relaxed); }
  std::uint64_t received() const { return received_.load(std::memory_order_relaxed); }

  // The downloads that were cut since the process started.
  void add_cut(CutReason reason) { ++cuts_[std::to_underlying(reason)]; }
  std::uint64_t cuts(CutReason reason) const { return cuts_[std::to_underlying(reason)]; }
  std::uint64_t cuts() const {
    std::uint64_t sum = 0;
    for (const auto& count : cuts_) sum += count;
    return sum;
  }

  // Replaces the part of the backlog that `reporter` has reported before. Each event loop of each server reports its
  // part four times a second, so a request pays nothing for these figures.
  void report_backlog(const void* reporter, const Backlog& part) {
    const MutexLock lock(mutex_);
    parts_[reporter] = part;
    backlog_ = {};
    for (const auto& [_, one] : parts_) backlog_ += one;
  }
  Backlog backlog() const {
    const MutexLock lock(mutex_);
    return backlog_;
  }

 private:
  std::atomic<std::uint64_t> sent_ = 0;
  std::atomic<std::uint64_t> received_ = 0;
  std::array<std::atomic<std::uint64_t>, cut_reason_names.size()> cuts_ = {};
  mutable Mutex mutex_;
  std::map<const void*, Backlog> parts_ HANSA_GUARDED_BY(mutex_);
  Backlog backlog_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::io
