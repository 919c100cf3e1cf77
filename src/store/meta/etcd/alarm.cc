// Alarms of EtcdStore. An alarm blocks irreversible actions such as deleting blobs, so it must survive a restart. It is
// stored in a file next to the view, and that file is synced before the view that raised the alarm is discarded.
#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr std::size_t max_alarm_bytes = 32;

}  // namespace

std::string EtcdStore::alarm_file() const {
  return options_.view.path + ".alarm";
}

Result<void> EtcdStore::sync_alarm_directory() {
  return disk_.sync_directory(options_.view.path.substr(0, options_.view.path.rfind('/')));
}

void EtcdStore::raise_alarm(std::string_view alarm, std::string_view message) {
  bool is_new = false;
  update_health([&](StoreHealth& health) {
    is_new = health.alarm != alarm && health.alarm != "rewound";
    // A "rewound" alarm is never replaced. Only it signals that acknowledged commits may be lost, so clearing a less
    // severe alarm must not clear it too.
    if (health.alarm != "rewound") health.alarm = std::string(alarm);
    health_mutex_.assume_held();
    ++alarms_raised_;
  });
  if (is_new) log_.error(message, {{"alarm", std::string(alarm)}});
}

Result<void> EtcdStore::load_alarm() {
  auto file = disk_.open(alarm_file(), io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::move(file).error().with_context("failed to check for a persisted alarm");
  std::string alarm(max_alarm_bytes, '\0');
  HANSA_TRY(const std::size_t length, (*file)->read(0, std::as_writable_bytes(std::span(alarm))));
  alarm.resize(length);
  // The power failed after the file was created but before its content was synced. Assume the most severe alarm.
  if (alarm.empty() || alarm.front() == '\0') alarm = "rewound";
  raise_alarm(alarm,
              "a metadata alarm that was raised before the restart is still active; no blob data is deleted until the "
              "alarm is cleared");
  const MutexLock guard(health_mutex_);
  persisted_alarm_ = alarm;
  return {};
}

io::Task<Result<void>> EtcdStore::persist_alarm() {
  std::string alarm;
  {
    const MutexLock guard(health_mutex_);
    if (health_.alarm == persisted_alarm_) co_return Result<void>{};
    alarm = health_.alarm;
  }
  auto write = [this, &alarm]() -> Result<void> {
    HANSA_TRY(auto file, disk_.open(alarm_file(), io::OpenMode::create));
    HANSA_CHECK(file->truncate(0));
    HANSA_CHECK(file->write(0, as_bytes(alarm)));
    HANSA_CHECK(file->sync());
    return sync_alarm_directory();
  };
  HANSA_CO_CHECK(co_await feed_thread_.run(std::move(write)));
  const MutexLock guard(health_mutex_);
  persisted_alarm_ = alarm;
  co_return Result<void>{};
}

io::Task<Result<void>> EtcdStore::clear_alarm() {
  std::uint64_t before = 0;
  {
    const MutexLock guard(health_mutex_);
    before = alarms_raised_;
    persisted_alarm_.clear();  // An alarm raised from now on must be written again.
  }
  auto remove_file = [this]() -> Result<void> {
    auto removed = disk_.remove(alarm_file());
    if (!removed && removed.error().code != ErrorCode::not_found) return removed;
    return sync_alarm_directory();
  };
  auto cleared = co_await feed_thread_.run(std::move(remove_file));
  {
    const MutexLock guard(health_mutex_);
    persisted_alarm_.clear();
    if (cleared && alarms_raised_ == before) {
      health_.alarm.clear();
      co_return cleared;
    }
  }
  // The alarm is still active, so it must be persisted again.
  HANSA_CO_CHECK(co_await persist_alarm());
  if (!cleared) co_return cleared;
  co_return make_error(ErrorCode::conflict, "the alarm was raised again while it was being cleared: " + health().alarm);
}

}  // namespace hansa::meta::etcd
