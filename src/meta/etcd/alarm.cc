// Alarms hold back what cannot be undone, so they outlive the process: in a file beside the view, which is durable
// before the view forgets what raised them.
#include "meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr std::size_t longest_alarm = 32;

}  // namespace

std::string EtcdStore::alarm_file() const {
  return options_.view.path + ".alarm";
}

Result<void> EtcdStore::sync_alarm() {
  return disk_.sync_directory(options_.view.path.substr(0, options_.view.path.rfind('/')));
}

void EtcdStore::raise(std::string_view alarm, std::string_view what) {
  bool fresh = false;
  note([&](StoreHealth& health) {
    fresh = health.alarm != alarm && health.alarm != "rewound";
    // Whoever clears a lesser one must not clear this with it: only it says that what was acknowledged may be lost.
    if (health.alarm != "rewound") health.alarm = std::string(alarm);
    ++raised_;
  });
  if (fresh) log_.error(what, {{"alarm", std::string(alarm)}});
}

Result<void> EtcdStore::recall_alarm() {
  auto file = disk_.open(alarm_file(), io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) return {};
  if (!file) return std::move(file).error().with_context("an alarm may stand");
  std::string alarm(longest_alarm, '\0');
  HANSA_TRY(const std::size_t length, (*file)->read(0, std::as_writable_bytes(std::span(alarm))));
  alarm.resize(length);
  // Power went between its name and its word: that it is there says enough.
  if (alarm.empty() || alarm.front() == '\0') alarm = "rewound";
  raise(alarm, "an alarm stands since before this start; no bytes are removed until it is cleared");
  const MutexLock guard(health_mutex_);
  kept_alarm_ = alarm;
  return {};
}

io::Task<Result<void>> EtcdStore::keep_alarm() {
  std::string alarm;
  {
    const MutexLock guard(health_mutex_);
    if (health_.alarm == kept_alarm_) co_return Result<void>{};
    alarm = health_.alarm;
  }
  auto write = [this, &alarm]() -> Result<void> {
    HANSA_TRY(auto file, disk_.open(alarm_file(), io::OpenMode::create));
    HANSA_CHECK(file->truncate(0));
    HANSA_CHECK(file->write(0, as_bytes(alarm)));
    HANSA_CHECK(file->sync());
    return sync_alarm();
  };
  HANSA_CO_CHECK(co_await feed_thread_.run(std::move(write)));
  const MutexLock guard(health_mutex_);
  kept_alarm_ = alarm;
  co_return Result<void>{};
}

io::Task<Result<void>> EtcdStore::clear_alarm() {
  std::uint64_t before = 0;
  {
    const MutexLock guard(health_mutex_);
    before = raised_;
    kept_alarm_.clear();  // whoever raises it from here on writes it again
  }
  auto forget = [this]() -> Result<void> {
    auto removed = disk_.remove(alarm_file());
    if (!removed && removed.error().code != ErrorCode::not_found) return removed;
    return sync_alarm();
  };
  auto forgotten = co_await feed_thread_.run(std::move(forget));
  {
    const MutexLock guard(health_mutex_);
    kept_alarm_.clear();
    if (forgotten && raised_ == before) {
      health_.alarm.clear();
      co_return forgotten;
    }
  }
  // It stands, and does so over a restart too.
  HANSA_CO_CHECK(co_await keep_alarm());
  if (!forgotten) co_return forgotten;
  co_return make_error(ErrorCode::conflict, "the alarm was raised again meanwhile: " + health().alarm);
}

}  // namespace hansa::meta::etcd
