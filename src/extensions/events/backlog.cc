#include "extensions/events/backlog.h"

#include <algorithm>

namespace hansa::events {

void Backlog::add(const Entries& entries) {
  for (const auto& [position, entry] : entries) {
    if (entries_.emplace(position, entry).second) bytes_ += entry.bytes;
  }
}

void Backlog::replace(Entries entries) {
  entries_ = std::move(entries);
  bytes_ = 0;
  for (const auto& [position, entry] : entries_) bytes_ += entry.bytes;
  for (Position& position : delivered_) {
    if (!contains(position)) position = {};
  }
}

std::optional<Position> Backlog::next(std::size_t sink) const {
  const auto found = entries_.upper_bound(delivered(sink));
  return found == entries_.end() ? std::nullopt : std::optional(found->first);
}

Backlog::Pending Backlog::pending(std::size_t sink) const {
  Pending pending;
  for (auto entry = entries_.upper_bound(delivered(sink)); entry != entries_.end(); ++entry) {
    if (!pending.oldest) pending.oldest = entry->second.time;
    pending.events += entry->second.events;
  }
  return pending;
}

std::vector<Position> Backlog::removable(std::size_t count) const {
  const Position& slowest = *std::ranges::min_element(delivered_);
  std::vector<Position> positions;
  std::uint64_t bytes = bytes_;
  for (const auto& [position, entry] : entries_) {
    const bool is_full = entries_.size() - positions.size() > limits_.records || bytes > limits_.bytes;
    if (positions.size() == count || (position > slowest && !is_full)) break;
    positions.push_back(position);
    bytes -= entry.bytes;
  }
  return positions;
}

std::vector<std::uint64_t> Backlog::remove(const std::vector<Position>& positions) {
  std::vector<std::uint64_t> missed(delivered_.size());
  for (const Position& position : positions) {
    const auto removed = entries_.extract(position);
    if (removed.empty()) continue;
    bytes_ -= removed.mapped().bytes;
    for (std::size_t sink = 0; sink < missed.size(); ++sink) {
      if (position > delivered_[sink]) missed[sink] += removed.mapped().events;
    }
  }
  return missed;
}

}  // namespace hansa::events
