// Tracker follows the change feed. It knows the registered readers, the last change of each scope, and which revisions
// are stable. Private to this module.
//
// The feed reports a revision after snapshots show it, so the tracker can judge a snapshot only once applied() has
// reached its revision.
//
// Thread safety: all methods are thread-safe. stamp(), last_change() and the values of the levels take no lock.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "cluster/read_lease/ledger.h"
#include "cluster/read_lease/peer_calls.h"

namespace hansa::read_lease {

// Level is a number for which tasks on any executor can wait. Private to this module.
//
// Thread safety: all methods are thread-safe.
class Level {
 public:
  std::uint64_t value() const { return value_; }
  // The value may also fall.
  void set(std::uint64_t value) {
    const MutexLock guard(mutex_);
    value_ = value;
    changed_.notify();
  }
  void increment() {
    const MutexLock guard(mutex_);
    ++value_;
    changed_.notify();
  }
  // Waits until the value is at least `target`. Returns false after `limit`. Fails with ErrorCode::cancelled.
  io::Task<Result<bool>> wait(std::uint64_t target, io::Duration limit) {
    if (value_ >= target) co_return true;
    co_return co_await changed_.wait([this, target] { return value_ >= target; }, limit);
  }

 private:
  std::atomic<std::uint64_t> value_ = 0;
  Mutex mutex_;
  io::Condition changed_{mutex_, "other nodes"};
};

class Tracker {
 public:
  explicit Tracker(const Ports& ports) : ports_(ports) {}
  Result<void> start();

  Level& applied() { return applied_; }  // The last revision from the feed, or 0 until catch_up() after a reload.
  // The last revision from the feed that wrote `head`. A watch may lose a commit and still deliver the expiry of an
  // etcd lease, so only this proves that the view has all earlier commits (H2).
  Level& verified() { return verified_; }
  Level& stable() { return stable_; }  // All changes up to this revision are stable.
  Level& events() { return events_; }  // Rises when a reader's record changes. Others may raise it too.

  // Returns a number that changes with `scope` and never recurs. Scopes with the same hash change together.
  std::uint64_t stamp(std::string_view scope) const { return slots_[slot_of(scope)].stamp; }
  // Returns a revision up to which changes must be stable before a client sees `scope` as of `revision`. REQUIRES:
  // applied() has reached `revision`.
  Revision last_change(std::string_view scope, Revision revision) const;
  bool is_stable(std::string_view scope, Revision revision) const;

  // Starts again from a snapshot if the view is ahead of the feed. This is needed after a reload of the view, which
  // the feed may not report. Has no effect while the view is unavailable.
  void catch_up();
  // Counts the times that the tracker has started again. Revisions may have another meaning afterwards.
  std::uint64_t epoch() const { return epoch_; }

  std::optional<Reader> own_record();
  std::vector<Reader> other_readers();
  std::size_t reader_count() const;

  // These correspond to the methods of Ledger, and update stable(). A report from an earlier epoch is ignored.
  std::vector<Reader> blockers(Revision revision);
  std::optional<Reader> blocker(const std::string& boot, Revision revision);  // The one with this boot nonce.
  Revision to_confirm(Revision revision) const;
  io::Duration time_left(Revision revision);
  void confirm(const std::string& boot, Revision revision, std::uint64_t epoch);
  void accept_stable(Revision revision, std::uint64_t epoch);

 private:
  static constexpr std::size_t slot_count = 4096;
  struct Slot {
    std::atomic<Revision> changed = 0;
    std::atomic<std::uint64_t> stamp = 0;
  };
  static std::size_t slot_of(std::string_view scope) { return std::hash<std::string_view>{}(scope) % slot_count; }
  void on_changes(const meta::ChangeSet& changes);
  void invalidate() HANSA_REQUIRES(mutex_);
  void apply_reader(const meta::Change& change) HANSA_REQUIRES(mutex_);
  void mark_changed(Slot& slot, Revision revision) HANSA_REQUIRES(mutex_);
  Result<void> restart(catalog::Snapshot& view) HANSA_REQUIRES(mutex_);
  void publish_stable() HANSA_REQUIRES(mutex_) { stable_.set(ledger_.stable(ports_.clock.monotonic())); }

  const Ports& ports_;
  Level applied_;
  Level verified_;
  Level stable_;
  Level events_;
  std::array<Slot, slot_count> slots_;
  std::atomic<std::uint64_t> epoch_ = 0;
  mutable Mutex mutex_;
  Ledger ledger_ HANSA_GUARDED_BY(mutex_);
  std::optional<Reader> own_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t head_version_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_stamp_ HANSA_GUARDED_BY(mutex_) = 0;
  // Declared last so that it is destroyed before the members that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

}  // namespace hansa::read_lease
