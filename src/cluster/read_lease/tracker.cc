#include "cluster/read_lease/tracker.h"

#include <algorithm>
#include <utility>

#include "catalog/records/member_records.h"

namespace hansa::read_lease {
namespace {

// An unreadable record counts as a reader with the longest lease, which never confirms.
Reader reader_of(const meta::KeyValue& stored, io::MonotonicTime now) {
  Reader reader{.boot = stored.key.substr(catalog::reader_prefix.size()),
                .node = {},
                .span = catalog::max_read_lease,
                .create = stored.create,
                .mod = stored.mod};
  if (const auto record = catalog::decode<catalog::ReaderRecord>(stored.value)) {
    reader.node = record->node;
    reader.span = record->span;
    if (record->revoked) reader.revoked_at = now;
  }
  return reader;
}

Result<std::vector<meta::KeyValue>> read_reader_records(catalog::Snapshot& view) {
  std::vector<meta::KeyValue> all;
  for (catalog::RecordScan pages(catalog::reader_prefix); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    all.insert(all.end(), page.begin(), page.end());
  }
  return all;
}

}  // namespace

Result<void> Tracker::start() {
  HANSA_TRY(auto view, ports_.catalog.snapshot());
  {
    const MutexLock guard(mutex_);
    HANSA_RETURN_IF_ERROR(restart(view));
  }
  const auto listener = [this](const meta::ChangeSet& changes) { on_changes(changes); };
  HANSA_TRY(subscription_, ports_.store.follow(view.revision(), listener));
  return {};
}

void Tracker::on_changes(const meta::ChangeSet& changes) {
  const MutexLock guard(mutex_);
  if (applied_.value() == 0) return;
  const auto is_head = [](const meta::Change& change) { return change.now.key == meta::head_key; };
  const auto head = std::ranges::find_if(changes.changes, is_head);
  const bool has_head = head != changes.changes.end();
  // The reload after a lost commit may report it at a revision that the feed has already reached (H2).
  const bool reached = changes.revision <= applied_.value();
  if (reached && !changes.more && (!has_head || head->now.version <= head_version_)) return;
  // A reload reports only the differences, which hide a record that was created and deleted in the meantime.
  if (reached || changes.more || (has_head && head->now.version != ++head_version_)) {
    invalidate();
    events_.increment();
    return;
  }
  bool scoped = false;
  for (const meta::Change& change : changes.changes) {
    if (change.now.key.starts_with(catalog::reader_prefix)) apply_reader(change);
    const auto scope = scope_of_write(change.now.key);
    if (!scope) continue;
    mark_changed(slots_[slot_of(*scope)], changes.revision);
    scoped = true;
  }
  ledger_.apply(changes.revision, scoped, ports_.clock.monotonic());
  publish_stable();
  applied_.set(changes.revision);
  if (has_head) verified_.set(changes.revision);
}

void Tracker::invalidate() {
  verified_.set(0);
  applied_.set(0);
}

void Tracker::apply_reader(const meta::Change& change) {
  Reader reader = reader_of(change.now, ports_.clock.monotonic());
  if (reader.boot == ports_.boot) {
    own_ = change.deleted ? std::nullopt : std::optional(std::move(reader));
  } else if (change.deleted) {
    ledger_.remove_reader(reader.boot);
  } else {
    ledger_.put_reader(std::move(reader));
  }
  events_.increment();
}

void Tracker::mark_changed(Slot& slot, Revision revision) {
  slot.changed = revision;
  slot.stamp = ++last_stamp_;
}

// Assumes that the snapshot's revision has just changed every scope.
Result<void> Tracker::restart(catalog::Snapshot& view) {
  HANSA_TRY(auto records, read_reader_records(view));
  HANSA_TRY(const auto head, view.get(meta::head_key));
  const Revision last_commit = head != nullptr ? head->mod : view.revision();
  invalidate();
  ++epoch_;
  head_version_ = head != nullptr ? head->version : 0;
  ledger_ = Ledger();
  own_.reset();
  for (meta::KeyValue& record : records) apply_reader({.now = std::move(record), .deleted = false});
  for (Slot& slot : slots_) mark_changed(slot, view.revision());
  ledger_.restart_at(last_commit, ports_.clock.monotonic());
  ledger_.apply(view.revision(), false, ports_.clock.monotonic());
  publish_stable();
  applied_.set(view.revision());
  verified_.set(last_commit);
  return {};
}

// The snapshot is taken under the lock, so that the feed cannot overtake it.
void Tracker::catch_up() {
  const MutexLock guard(mutex_);
  auto view = ports_.catalog.snapshot();
  if (!view || view->revision() <= applied_.value()) return;
  const auto restarted = restart(*view);
  if (!restarted) ports_.log.debug("failed to read the registered readers", {{"error", restarted.error().message}});
}

Revision Tracker::last_change(std::string_view scope, Revision revision) const {
  return scope == catalog::all_records ? revision : std::min<Revision>(revision, slots_[slot_of(scope)].changed);
}

bool Tracker::is_stable(std::string_view scope, Revision revision) const {
  return applied_.value() >= revision && last_change(scope, revision) <= stable_.value();
}

std::optional<Reader> Tracker::own_record() {
  if (applied_.value() == 0) catch_up();
  const MutexLock guard(mutex_);
  return own_;
}

std::vector<Reader> Tracker::other_readers() {
  if (applied_.value() == 0) catch_up();
  const MutexLock guard(mutex_);
  std::vector<Reader> readers;
  for (const auto& [boot, reader] : ledger_.readers()) readers.push_back(reader);
  return readers;
}

std::size_t Tracker::reader_count() const {
  const MutexLock guard(mutex_);
  return ledger_.readers().size() + (own_ ? 1 : 0);
}

std::vector<Reader> Tracker::blockers(Revision revision) {
  const MutexLock guard(mutex_);
  return ledger_.blockers(revision, ports_.clock.monotonic());
}

std::optional<Reader> Tracker::blocker(const std::string& boot, Revision revision) {
  const MutexLock guard(mutex_);
  const auto found = ledger_.readers().find(boot);
  if (found == ledger_.readers().end() || !ledger_.blocks(found->second, revision, ports_.clock.monotonic())) return {};
  return found->second;
}

Revision Tracker::to_confirm(Revision revision) const {
  const MutexLock guard(mutex_);
  return ledger_.to_confirm(revision);
}

io::Duration Tracker::time_left(Revision revision) {
  const MutexLock guard(mutex_);
  const io::Duration left = ledger_.time_left(revision, ports_.clock.monotonic());
  publish_stable();
  return left;
}

void Tracker::confirm(const std::string& boot, Revision revision, std::uint64_t epoch) {
  const MutexLock guard(mutex_);
  if (epoch != epoch_) return;
  ledger_.confirm(boot, revision);
  publish_stable();
}

void Tracker::accept_stable(Revision revision, std::uint64_t epoch) {
  const MutexLock guard(mutex_);
  if (epoch != epoch_) return;
  ledger_.accept_stable(revision);
  publish_stable();
}

}  // namespace hansa::read_lease
