#include "store/meta/etcd/alarm.h"

#include <algorithm>

namespace hansa::meta::etcd {
namespace {

constexpr std::size_t max_alarm_bytes = 32;
constexpr std::size_t max_alarms = 16;  // More than there are kinds.
constexpr std::size_t operation_id_bytes = 8;
constexpr io::Duration publish_retry = std::chrono::milliseconds(500);
constexpr io::Duration publish_wait = std::chrono::seconds(5);  // How long clear() waits for a pending alarm.

}  // namespace

Result<void> Alarms::sync_directory() {
  return disk_.sync_directory(file_.substr(0, file_.rfind('/')));
}

Result<void> Alarms::load() {
  auto file = disk_.open(file_, io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::move(file).error().with_context("failed to check for a persisted alarm");
  std::string kind(max_alarm_bytes, '\0');
  HANSA_TRY(const std::size_t length, (*file)->read(0, std::as_writable_bytes(std::span(kind))));
  kind.resize(length);
  // The power failed after the file was created but before its content was synced. Assume the most severe alarm.
  if (kind.empty() || kind.front() == '\0') kind = rewound_alarm;
  raise(kind,
        "a metadata alarm that was raised before the restart is still active; no blob data is deleted until the alarm "
        "is cleared");
  const MutexLock guard(mutex_);
  persisted_ = kind;
  return {};
}

void Alarms::raise(std::string_view kind, std::string_view message) {
  {
    const MutexLock guard(mutex_);
    // A rollback may have removed the record that the view still shows.
    if (kind != rewound_alarm && recorded_.contains(kind)) return;
    ++raised_;
    // A "rewound" alarm is never replaced, because only it signals that acknowledged commits may be lost.
    if (pending_ == kind || pending_ == rewound_alarm) return;
    pending_ = kind;
    changed_.notify();
  }
  log_.error(message, {{"alarm", std::string(kind)}});
}

io::Task<Result<void>> Alarms::persist() {
  std::string kind;
  {
    const MutexLock guard(mutex_);
    if (pending_.empty() || pending_ == persisted_) co_return {};
    kind = pending_;
  }
  auto write = [this, &kind]() -> Result<void> {
    HANSA_TRY(auto file, disk_.open(file_, io::OpenMode::create));
    HANSA_RETURN_IF_ERROR(file->truncate(0));
    HANSA_RETURN_IF_ERROR(file->write(0, as_bytes(kind)));
    HANSA_RETURN_IF_ERROR(file->sync());
    return sync_directory();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await thread_.run(std::move(write)));
  const MutexLock guard(mutex_);
  persisted_ = kind;
  co_return {};
}

std::string Alarms::active() const {
  const MutexLock guard(mutex_);
  if (recorded_.contains(rewound_alarm)) return std::string(rewound_alarm);
  return !pending_.empty() || recorded_.empty() ? pending_ : *recorded_.begin();
}

std::string Alarms::pending() const {
  const MutexLock guard(mutex_);
  return pending_;
}

void Alarms::observe(const Change& change) {
  if (!change.now.key.starts_with(alarm_prefix)) return;
  if (!change.deleted) return add_recorded(change.now.key);
  const MutexLock guard(mutex_);
  recorded_.erase(change.now.key.substr(alarm_prefix.size()));
}

Result<void> Alarms::observe(Snapshot& view) {
  HANSA_TRY(const auto records, view.range(alarm_prefix, "", max_alarms));
  for (const KeyValue& record : records) add_recorded(record.key);
  const MutexLock guard(mutex_);
  std::erase_if(recorded_, [&records](const std::string& kind) {
    return std::ranges::find(records, alarm_key(kind), &KeyValue::key) == records.end();
  });
  return {};
}

void Alarms::add_recorded(std::string_view key) {
  const std::string kind(key.substr(alarm_prefix.size()));
  {
    const MutexLock guard(mutex_);
    if (!recorded_.insert(kind).second || pending_ == kind) return;
  }
  log_.error("the cluster has a metadata alarm; no blob data is deleted until the alarm is cleared", {{"alarm", kind}});
}

io::Task<void> Alarms::publish_loop(MetadataStore& store) {
  const auto is_pending = [this] {
    mutex_.assume_held();
    return !pending_.empty();
  };
  while (co_await changed_.wait(is_pending)) {
    const auto published = co_await publish(store);
    if (published) continue;
    log_.debug("failed to record the metadata alarm in etcd; retrying", {{"error", published.error().message}});
    if (!co_await io::sleep_for(publish_retry)) co_return;
  }
}

io::Task<Result<void>> Alarms::publish(MetadataStore& store) {
  static_cast<void>((co_await persist()).has_value());  // A failing disk must not keep the alarm from the others.
  // After a rollback, the barrier waits until the view is reloaded.
  HANSA_CO_RETURN_IF_ERROR(co_await store.barrier());
  Commit record;
  std::uint64_t raised = 0;
  {
    const MutexLock guard(mutex_);
    record.puts.push_back({.key = alarm_key(pending_), .value = "{}", .lease = 0});
    raised = raised_;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await commit(store, std::move(record)));
  co_return co_await end_pending(raised);
}

// Returns when the records that this object has observed include the commit.
io::Task<Result<void>> Alarms::commit(MetadataStore& store, Commit change) {
  change.operation = random_.hex(operation_id_bytes);
  HANSA_CO_TRY(const CommitOutcome outcome, co_await store.commit(std::move(change)));
  if (outcome.status != CommitStatus::committed) {
    co_return make_error(ErrorCode::unavailable, "etcd did not confirm the change of the alarm; try again");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await store.barrier());
  co_return {};
}

// The alarm stays pending if it was raised again after the count `raised`.
io::Task<Result<void>> Alarms::end_pending(std::uint64_t raised) {
  {
    const MutexLock guard(mutex_);
    if (raised_ != raised) co_return {};
    persisted_.clear();  // An alarm raised from now on must be written again.
  }
  auto remove_file = [this]() -> Result<void> {
    auto removed = disk_.remove(file_);
    if (!removed && removed.error().code != ErrorCode::not_found) return removed;
    return sync_directory();
  };
  auto removed = co_await thread_.run(std::move(remove_file));
  {
    const MutexLock guard(mutex_);
    persisted_.clear();
    if (removed && raised_ == raised) {
      pending_.clear();
      changed_.notify();
    }
  }
  HANSA_CO_RETURN_IF_ERROR(co_await persist());
  co_return removed;
}

io::Task<Result<void>> Alarms::clear(MetadataStore& store) {
  const auto is_published = [this] {
    mutex_.assume_held();
    return pending_.empty();
  };
  // A pending alarm would otherwise become a record after the deletion.
  HANSA_CO_TRY(const bool published, co_await changed_.wait(is_published, store.stretched(publish_wait)));
  if (!published) {
    co_return make_error(
        ErrorCode::unavailable,
        "the alarm " + pending() + " can be cleared only while etcd and this node's disk accept writes");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await store.barrier());
  Commit removal;
  {
    const MutexLock guard(mutex_);
    for (const std::string& kind : recorded_) removal.deletes.push_back(alarm_key(kind));
  }
  if (!removal.deletes.empty()) HANSA_CO_RETURN_IF_ERROR(co_await commit(store, std::move(removal)));
  const std::string again = active();
  if (again.empty()) co_return {};
  co_return make_error(ErrorCode::conflict, "the alarm was raised again while it was being cleared: " + again);
}

}  // namespace hansa::meta::etcd
