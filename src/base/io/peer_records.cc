#include "base/io/peer_records.h"

#include <algorithm>
#include <utility>

namespace hansa::io {

const PeerRecord& PeerRecords::find(const NodeId& id) const {
  const auto found = records_.find(id);
  return found == records_.end() ? unknown_ : found->second;
}

PeerRecord PeerRecords::of(const NodeId& id) const {
  const MutexLock guard(mutex_);
  return find(id);
}

PeerRecords::Map PeerRecords::all() const {
  const MutexLock guard(mutex_);
  return records_;
}

std::optional<PeerState> PeerRecords::state_of(const NodeId& id) const {
  const MutexLock guard(mutex_);
  return find(id).state;
}

PeerUse PeerRecords::use_of(const NodeId& id, PeerWork work, MonotonicTime now) const {
  const MutexLock guard(mutex_);
  return judge_peer(find(id), work, now).use;
}

bool PeerRecords::is_working(const NodeId& id) const {
  const MutexLock guard(mutex_);
  return find(id).is_working();
}

bool PeerRecords::is_self_slow() const {
  const MutexLock guard(mutex_);
  return find(self_).is_slow();
}

Duration PeerRecords::with_syncs(const NodeId& id, Duration base) const {
  const MutexLock guard(mutex_);
  const PeerRecord& own = find(id);
  if (own.cannot_store) return base;
  if (own.is_slow()) return stretch_for_syncs(base, own.sync_time());  // No other member could do the work.
  // If it is the only one with such a disk, that may have just frozen, and the caller should soon try another member.
  Duration others{};
  for (const auto& [other, record] : records_) others = std::max(others, other == id ? others : record.sync_time());
  return stretch_for_syncs(base, std::min(own.sync_time(), others));
}

Avoidances PeerRecords::avoidances(MonotonicTime now, std::size_t limit) const {
  Avoidances found;
  const MutexLock guard(mutex_);
  for (const bool penalised : {true, false}) {
    for (const auto& [id, record] : records_) {
      if (id == self_ || (now < record.penalty.until) != penalised || found.size() == limit) continue;
      const PeerVerdict verdict = judge_peer(record, PeerWork::any, now);
      for (const PeerCause cause : verdict.causes) found[id.value()].emplace_back(kind_of(cause).name);
    }
  }
  return found;
}

void PeerRecords::set_state(const NodeId& id, PeerState state) {
  const MutexLock guard(mutex_);
  records_[id].state = state;
}

void PeerRecords::penalise(const NodeId& id, PeerCause cause, MonotonicTime now, Duration time) {
  const MutexLock guard(mutex_);
  // Nothing else removes the nodes of a site, which have no state.
  std::erase_if(records_, [now](const auto& one) { return !one.second.state && one.second.penalty.until <= now; });
  PeerPenalty& penalty = records_[id].penalty;
  if (penalty.until <= now) penalty.causes.clear();
  penalty.causes.insert(cause);
  penalty.until = std::max(penalty.until, now + time);
}

void PeerRecords::set_reports(NodeId self, Map reports) {
  const MutexLock guard(mutex_);
  self_ = std::move(self);
  for (auto& [id, record] : records_) {
    PeerRecord& next = reports[id];
    next.state = record.state;
    next.penalty = std::move(record.penalty);
    // The member's own verdict explains these delays, and ends as soon as it has recovered.
    if (next.is_slow()) {
      std::erase_if(next.penalty.causes, [](PeerCause cause) { return kind_of(cause).work == PeerWork::replicas; });
      if (next.penalty.causes.empty()) next.penalty = {};
    }
    record = std::move(next);
  }
}

void PeerRecords::forget(const NodeId& id) {
  const MutexLock guard(mutex_);
  records_.erase(id);
}

}  // namespace hansa::io
