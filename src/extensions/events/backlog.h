// Backlog is the leader's index of the outbox: the order of the records, and how far each sink has come. It decides
// what to deliver next and what to remove, and performs no I/O. Sinks are numbered from 0.
//
// A record is removed once no sink waits for it, even if older records remain. The exception is the last record of each
// sink, which stays until all older ones are gone. A sink whose last record is gone therefore continues with the
// oldest one.
//
// Thread safety: not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "extensions/events/records.h"
#include "extensions/events/settings.h"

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
    std::array<std::uint32_t, max_sinks> events = {};  // For each sink, the number that its filter selects.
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

  // Returns the oldest record that the sink waits for. The records before it count as delivered from then on.
  std::optional<Position> advance(std::size_t sink);
  void set_delivered(std::size_t sink, Position position) { delivered_.at(sink) = std::move(position); }
  const Position& delivered(std::size_t sink) const { return delivered_.at(sink); }
  Pending pending(std::size_t sink) const;

  // Returns at most `count` records: those that are no longer needed, and then the oldest if the rest exceeds a limit.
  std::vector<Position> removable(std::size_t count) const;
  // Removes records, and returns for each sink the number of their events that it has not received.
  std::vector<std::uint64_t> remove(const std::vector<Position>& positions);

 private:
  // Returns the number of the record's events that the sink waits for.
  std::uint32_t awaited(std::size_t sink, const Entries::value_type& record) const;
  bool is_needed(const Entries::value_type& record, bool is_oldest) const;

  const OutboxLimits limits_;
  Entries entries_;
  std::uint64_t bytes_ = 0;
  std::vector<Position> delivered_;
};

}  // namespace hansa::events
