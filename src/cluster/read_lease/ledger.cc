#include "cluster/read_lease/ledger.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace hansa::read_lease {

std::vector<Reader> coordinators_of(std::vector<Reader> readers, Revision revision,
                                    const std::function<bool(const Reader&)>& is_avoided) {
  std::erase_if(readers, [](const Reader& reader) { return reader.revoked_at.has_value(); });
  std::ranges::sort(readers, {}, &Reader::boot);
  // An avoided reader keeps its position, so that nodes which disagree about it still agree about the other turns.
  std::vector<Reader> chosen;
  for (std::size_t i = 0; i < readers.size() && chosen.size() < max_coordinators_asked; ++i) {
    Reader& reader = readers[(revision / revisions_per_coordinator + i) % readers.size()];
    if (!is_avoided(reader)) chosen.push_back(std::move(reader));
  }
  return chosen;
}

io::Duration ViewLag::time_to_wait(Revision wanted, Revision reached, io::MonotonicTime now) {
  while (!missing_.empty() && (missing_.front().revision <= reached || now - missing_.front().since >= memory)) {
    missing_.pop_front();
  }
  if (missing_.empty() || missing_.back().revision < wanted) missing_.push_back({.revision = wanted, .since = now});
  return std::max<io::Duration>(missing_.front().since + tolerated - now, io::Duration::zero());
}

void Ledger::put_reader(Reader reader) {
  Reader& known = readers_[reader.boot];
  if (known.create == reader.create) {
    reader.confirmed = known.confirmed;
    if (reader.revoked_at && known.revoked_at) reader.revoked_at = known.revoked_at;
  }
  known = std::move(reader);
}

void Ledger::apply(Revision revision, bool scoped, io::MonotonicTime now) {
  applied_ = revision;
  if (scoped) unstable_.push_back({.first = revision, .revision = revision, .seen = now});
}

void Ledger::restart_at(Revision revision, io::MonotonicTime now) {
  applied_ = revision;
  unstable_.push_back({.first = 1, .revision = revision, .seen = now});
}

void Ledger::confirm(const std::string& boot, Revision revision) {
  const auto reader = readers_.find(boot);
  if (reader != readers_.end()) reader->second.confirmed = std::max(reader->second.confirmed, revision);
}

void Ledger::accept_stable(Revision revision) {
  while (!unstable_.empty() && unstable_.front().revision <= revision) unstable_.pop_front();
}

// A lease that lacks the change began before its commit, and every lease of a revoked reader began before the commit of
// the revocation.
io::Duration Ledger::time_left(const Reader& reader, const Unstable& change, io::MonotonicTime now) {
  if (std::max(reader.create, reader.confirmed) >= change.revision) return {};
  return std::min(change.seen, reader.revoked_at.value_or(change.seen)) + with_margin(reader.span) - now;
}

Revision Ledger::stable(io::MonotonicTime now) {
  while (!unstable_.empty() && time_left(unstable_.front().revision, now) == io::Duration::zero()) {
    unstable_.pop_front();
  }
  return unstable_.empty() ? applied_ : unstable_.front().first - 1;
}

// A reader that no longer blocks a change blocks no earlier one, so the newest change decides.
const Ledger::Unstable* Ledger::newest_up_to(Revision revision) const {
  const auto after = std::ranges::upper_bound(unstable_, revision, {}, &Unstable::first);
  return after == unstable_.begin() ? nullptr : &*std::prev(after);
}

Revision Ledger::to_confirm(Revision revision) const {
  const Unstable* change = newest_up_to(revision);
  return change != nullptr ? change->revision : 0;
}

bool Ledger::blocks(const Reader& reader, Revision revision, io::MonotonicTime now) const {
  const Unstable* change = newest_up_to(revision);
  return change != nullptr && time_left(reader, *change, now) > io::Duration::zero();
}

std::vector<Reader> Ledger::blockers(Revision revision, io::MonotonicTime now) const {
  std::vector<Reader> found;
  for (const auto& [boot, reader] : readers_) {
    if (blocks(reader, revision, now)) found.push_back(reader);
  }
  return found;
}

io::Duration Ledger::time_left(Revision revision, io::MonotonicTime now) const {
  io::Duration longest{};
  const Unstable* change = newest_up_to(revision);
  if (change == nullptr) return longest;
  for (const auto& [boot, reader] : readers_) longest = std::max(longest, time_left(reader, *change, now));
  return longest;
}

}  // namespace hansa::read_lease
