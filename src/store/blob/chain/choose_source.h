// Pure functions that decide from which source a receiver reads (docs/design/chains.md).
//
// Each decision moves only the receiver that has just reported, and never to a node that reads from it. So the choices
// of one tracker form no cycle (T9).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <vector>

#include "store/blob/chain/messages.h"

namespace hansa::chain {

// A receiver that has not reported for this long counts as failed.
inline constexpr io::Duration report_lifetime = 3 * report_interval;
// A complete node sends no further reports. It remains a source for this long.
inline constexpr io::Duration complete_lifetime = std::chrono::minutes(10);
// A receiver that has waited this long for a byte keeps its source only if the tracker can explain the wait.
inline constexpr io::Duration max_unexplained_wait = std::chrono::seconds(2);
// A source takes as many readers as it can serve with this many bytes, which takes a fifth of a second at 20 Mbit/s.
inline constexpr std::uint64_t max_bytes_per_source = 512 * KiB;
inline constexpr std::size_t max_readers_per_source = 32;

// Returns how many readers one source of a blob of `size` bytes takes. 0 stands for an unknown size.
std::size_t max_readers(std::uint64_t size);

// The index of an Entry in its list, or one of the two constants.
using Place = std::size_t;
inline constexpr Place from_origin = std::numeric_limits<Place>::max();
inline constexpr Place from_nowhere = from_origin - 1;

// What the tracker knows about one node.
struct Entry {
  std::string node;
  Report report = {};  // The latest one.
  Place source = from_nowhere;
  bool has_reported = false;  // Otherwise only a reader has named the node.
  bool has_failed = false;    // For one of its readers, since its latest report.
  bool has_withheld = false;  // It has sent a reader nothing, although it claimed to have more bytes.
  bool is_accused = false;    // A reader has received wrong bytes from it.
  io::MonotonicTime listed_at = {};
  io::MonotonicTime reported_at = {};
  io::MonotonicTime slow_until = {};
  double rate = 0;                     // Bytes per second between its latest reports.
  std::size_t readers_so_far = 0;      // Including those that have left.
  std::vector<Place> avoids = {};      // The sources that have failed it.
  Place lagged_behind = from_nowhere;  // The first source with which it did not keep up.

  bool is_live(io::MonotonicTime now) const;
  bool is_stalled() const { return report.idle_ms >= io::milliseconds_in(max_unexplained_wait); }
  // Returns true if it belongs at the end of a chain, where it delays no other node.
  bool is_demoted(io::MonotonicTime now) const { return report.avoided || now < slow_until; }
  // A node that has restarted was a victim of wrong bytes, and not their cause.
  bool is_culprit() const { return is_accused && report.restarts == 0; }
  // Returns how many bytes it probably has by now.
  double expected_bytes(io::MonotonicTime now) const;
};

// Returns the source of `list[reader]`: its current one unless that is unusable or another is better, and from_origin
// only if no node can supply it. `previous` is the source that it had before its latest report.
Place choose_source(std::span<const Entry> list, Place reader, Place previous, io::MonotonicTime now);

}  // namespace hansa::chain
