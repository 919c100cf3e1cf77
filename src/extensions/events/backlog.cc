#include "extensions/events/backlog.h"

#include <iterator>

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

std::optional<Position> Backlog::advance(std::size_t sink) {
  for (auto entry = entries_.upper_bound(delivered(sink)); entry != entries_.end(); ++entry) {
    if (entry->second.events.at(sink) > 0) return entry->first;
    set_delivered(sink, entry->first);
  }
  return std::nullopt;
}

Backlog::Pending Backlog::pending(std::size_t sink) const {
  Pending pending;
  for (auto entry = entries_.upper_bound(delivered(sink)); entry != entries_.end(); ++entry) {
    const std::uint32_t events = entry->second.events.at(sink);
    if (!pending.oldest && events > 0) pending.oldest = entry->second.time;
    pending.events += events;
  }
  return pending;
}

std::uint32_t Backlog::awaited(std::size_t sink, const Entries::value_type& record) const {
  return record.first > delivered(sink) ? record.second.events.at(sink) : 0;
}

bool Backlog::is_needed(const Entries::value_type& record, bool is_oldest) const {
  for (std::size_t sink = 0; sink < delivered_.size(); ++sink) {
    if (awaited(sink, record) > 0 || (!is_oldest && record.first == delivered(sink))) return true;
  }
  return false;
}

std::vector<Position> Backlog::removable(std::size_t count) const {
  std::vector<Position> positions;
  std::vector<const Entries::value_type*> oldest_needed;
  std::uint64_t bytes = bytes_;
  const auto take = [&](const Entries::value_type& record) {
    positions.push_back(record.first);
    bytes -= record.second.bytes;
  };
  for (const auto& record : entries_) {
    if (positions.size() == count) break;
    if (!is_needed(record, oldest_needed.empty())) {
      take(record);
    } else if (oldest_needed.size() < count) {
      oldest_needed.push_back(&record);
    }
  }
  for (const auto* record : oldest_needed) {
    const bool is_full = entries_.size() - positions.size() > limits_.records || bytes > limits_.bytes;
    if (positions.size() == count || !is_full) break;
    take(*record);
  }
  return positions;
}

std::vector<std::uint64_t> Backlog::remove(const std::vector<Position>& positions) {
  std::vector<std::uint64_t> missed(delivered_.size());
  for (const Position& position : positions) {
    const auto record = entries_.find(position);
    if (record == entries_.end()) continue;
    for (std::size_t sink = 0; sink < missed.size(); ++sink) {
      missed[sink] += awaited(sink, *record);
      // The sink may have advanced to this record since removable() chose it.
      if (position == delivered(sink) && record != entries_.begin()) set_delivered(sink, std::prev(record)->first);
    }
    bytes_ -= record->second.bytes;
    entries_.erase(record);
  }
  return missed;
}

}  // namespace hansa::events
