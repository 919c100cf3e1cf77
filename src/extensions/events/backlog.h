// Backlog is the leader's index of the outbox: the order of the records, and how far each sink has come. It decides
// what to deliver next and what to remove, and performs no I/O. Sinks are numbered from 0.
//
// Records are removed from the oldest on. A sink whose last record is gone therefore continues with the oldest one.
//
// Thread safety: not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "extensions/events/records.h"

namespace hansa::events {

// Beyond either limit, the oldest records are removed even though a sink has not received them.
struct OutboxLimits {
  std::size_t records = 50'000;
  std::uint64_t bytes = 64 * MiB;
};

class Backlog {
 public:
  struct Entry {
    std::uint64_t bytes = 0;
    std::size_t events = 0;
    io::WallTime time = {};
  };
  using Entries = std::map<Position, Entry>;
  struct Pending {
    std::uint64_t events = 0;
    std::optional<io::WallTime> oldest;
  };

  Backlog(std::size_t sinks, OutboxLimits limits) : limits_(limits), delivered_(sinks) {}

  // Adds records, which must follow all that a sink has received. Known ones are ignored.
  void add(const Entries& entries);
  // Replaces all records. A sink whose last record is not among them starts again, because a restored store may have
  // given other revisions to its records.
  void replace(Entries entries);
  bool contains(const Position& position) const { return entries_.contains(position); }

  // Returns the oldest record that the sink has not received.
  std::optional<Position> next(std::size_t sink) const;
  void set_delivered(std::size_t sink, Position position) { delivered_.at(sink) = std::move(position); }
  const Position& delivered(std::size_t sink) const { return delivered_.at(sink); }
  Pending pending(std::size_t sink) const;

  // Returns at most `count` of the oldest records that all sinks have received or that exceed the limits.
  std::vector<Position> removable(std::size_t count) const;
  // Removes records, and returns for each sink the number of their events that it has not received.
  std::vector<std::uint64_t> remove(const std::vector<Position>& positions);

 private:
  const OutboxLimits limits_;
  Entries entries_;
  std::uint64_t bytes_ = 0;
  std::vector<Position> delivered_;
};

}  // namespace hansa::events
