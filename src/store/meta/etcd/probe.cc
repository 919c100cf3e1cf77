// Tracks whether etcd is reachable. Requests fail fast during an outage, and a background probe detects its end.
#include <algorithm>

#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr io::Duration healthy_probe_interval = std::chrono::seconds(5);
constexpr int size_checks_per_probe = 10;
constexpr io::Duration probe_attempt = std::chrono::milliseconds(500);

// Returns true if etcd has found that its members' data differs. It then rejects all other requests.
bool reports_corruption(const StatusReply& status) {
  return std::ranges::any_of(status.errors, [](const auto& text) { return text.find("CORRUPT") != std::string::npos; });
}

constexpr std::string_view corrupt_store =
    "etcd reports that its members' data differs (alarm CORRUPT) and rejects reads and writes; replace the corrupt "
    "member or restore from a backup: see docs/how-to/recover-a-cluster.md";

// Requests wait for the probe only during the first part of an outage. After that, waiting would just slow down every
// pull.
constexpr io::Duration short_outage = std::chrono::seconds(5);

Error frozen_disks_error() {
  return make_error(ErrorCode::unavailable, "etcd has no quorum because its disks do not respond; try again later");
}

bool is_refusal(const Error& error) {
  return error.code == ErrorCode::unsupported || error.code == ErrorCode::unauthenticated ||
         error.code == ErrorCode::denied;
}

}  // namespace

void EtcdStore::set_reachable(bool reachable) {
  if (!reachable && latency_.explains_delays()) return;
  if (!reachable && latency_.is_frozen()) waiting_.answer(0, waiting_.newest(), frozen_disks_error());
  bool changed = false;
  {
    const MutexLock guard(health_mutex_);
    changed = health_.reachable != reachable;
    health_.reachable = reachable;
    if (reachable) {
      unreachable_since_.reset();
    } else if (!unreachable_since_) {
      unreachable_since_ = clock_.boot();
    }
    if (changed && reachable && compared_) compare_now_.notify();  // The outage may have been a restore.
    if (reachable) refusal_.reset();
    if (!reachable) probe_requested_ = true;
    health_changed_.notify();
  }
  if (changed && reachable) log_.info("the metadata store is reachable");
  if (changed && !reachable) log_.warn("the metadata store is unreachable");
}

void EtcdStore::wake_probe() {
  const MutexLock guard(health_mutex_);
  probe_requested_ = true;
  health_changed_.notify();
}

std::optional<Result<void>> EtcdStore::known_availability() const {
  if (closed_) return make_error(ErrorCode::unavailable, "this node is stopping");
  if (latency_.is_frozen()) return frozen_disks_error();
  const MutexLock guard(health_mutex_);
  if (refusal_) return *refusal_;
  // The first late calls can fail before the monitor has seen the quorum.
  if (health_.reachable || latency_.explains_delays()) return Result<void>{};
  if (unreachable_since_ && clock_.boot() - *unreachable_since_ > short_outage) {
    return make_error(ErrorCode::unavailable,
                      "the metadata store has been unreachable for several seconds; try again later");
  }
  return std::nullopt;
}

io::Task<Result<void>> EtcdStore::wait_until_available() {
  if (auto known = known_availability()) co_return *std::move(known);
  const auto is_reachable = [this] {
    health_mutex_.assume_held();
    return health_.reachable;
  };
  HANSA_CO_TRY(const bool reached, co_await health_changed_.wait(is_reachable, options_.fast_fail));
  if (reached || latency_.explains_delays()) co_return {};
  co_return make_error(ErrorCode::unavailable, "the metadata store is unreachable; try again later");
}

io::Task<void> EtcdStore::probe_loop() {
  while (true) {
    auto probed = co_await probe();
    if (!probed && probed.error().code == ErrorCode::cancelled) co_return;
    set_reachable(probed.has_value());
    if (!probed && is_refusal(probed.error())) {
      const MutexLock guard(health_mutex_);
      refusal_ = probed.error();
    }
    if (!probed) log_.debug("failed to probe the metadata store", {{"error", probed.error().message}});
    if (!co_await wait_for_next_probe(probed.has_value())) co_return;
  }
}

// The interval is long while etcd is healthy. A failed barrier or commit ends it early.
io::Task<Result<void>> EtcdStore::wait_for_next_probe(bool healthy) {
  if (healthy) {
    {
      const MutexLock guard(health_mutex_);
      probe_requested_ = !health_.reachable;
    }
    const auto is_requested = [this] {
      health_mutex_.assume_held();
      return probe_requested_;
    };
    // While space is short, the health must follow the writes of other members too.
    const int steps = space_problem(space_.state()).empty() ? 1 : size_checks_per_probe;
    for (int step = 1;; ++step) {
      HANSA_CO_TRY(const bool requested, co_await health_changed_.wait(is_requested, healthy_probe_interval / steps));
      if (requested) break;
      if (step == steps) co_return {};
      const auto channel = endpoints_.current();
      if (const auto status = co_await channel->status(endpoints_.stretched(probe_attempt))) space_.record(*status);
    }
  }
  co_return co_await io::sleep_for(options_.probe_interval);
}

// Probes the current endpoint. If it fails, probes all others in parallel, so that one that hangs causes no delay.
io::Task<Result<void>> EtcdStore::probe() {
  const auto in_use = endpoints_.current();
  const io::MonotonicTime began = clock_.monotonic();
  auto answered = co_await endpoints_.while_slow(*in_use, probe_at(in_use));
  latency_.note_call(began);
  if (answered) record_status(*answered);
  if (answered) co_return {};
  if (!Endpoints::is_retryable(answered.error())) co_return std::move(answered).error();
  ProbeAll all;
  io::TaskScope scope(executor_);
  for (auto& other : endpoints_.all()) {
    if (other != in_use) scope.spawn("probe one", probe_into(std::move(other), &all, &scope));
  }
  co_await scope.join();
  if (!all.found) co_return all.last ? *all.last : answered.error();
  endpoints_.use(all.found);
  record_status(all.status);
  co_return {};
}

io::Task<void> EtcdStore::probe_into(std::shared_ptr<Channel> channel, ProbeAll* all, io::TaskScope* scope) {
  auto answered = co_await endpoints_.while_slow(*channel, probe_at(channel));
  if (all->found) co_return;
  if (answered) {
    all->found = std::move(channel);
    all->status = *std::move(answered);
    scope->cancel();
  } else {
    all->last = std::move(answered).error();
  }
}

// Checks that the endpoint serves a linearizable read, and records its version.
io::Task<Result<StatusReply>> EtcdStore::probe_at(std::shared_ptr<Channel> channel) {
  HANSA_CO_TRY(StatusReply status, co_await channel->status(endpoints_.stretched(probe_attempt)));
  const ServerVersion version = parse_version(status.version);
  if (version < oldest_version) {
    co_return make_error(ErrorCode::unsupported, "etcd " + status.version + " is too old; Hansa needs 3.4 or newer");
  }
  endpoints_.set_linearizable(channel, reads_are_linearizable(version));
  HANSA_CO_RETURN_IF_ERROR(
      co_await channel->range({.key = key(head_key), .end = {}}, endpoints_.stretched(probe_attempt)));
  co_return status;
}

void EtcdStore::record_status(const StatusReply& status) {
  const bool by_log = !endpoints_.has_linearizable_reads(*endpoints_.current());
  by_log_ = by_log;
  space_.record(status);
  update_health([&](StoreHealth& health) {
    health.version = status.version;
    health.barrier_by_log = by_log;
  });
  if (by_log && !std::exchange(warned_about_version_, true)) {
    log_.warn(
        "this etcd version (or that of another etcd member) can return stale reads, so Hansa reads through the Raft "
        "log instead; data is safe and reads are consistent, but pulls by tag are slower and cause etcd disk writes; "
        "to avoid this cost, upgrade etcd to 3.4.42, 3.5.28, 3.6.9 or newer",
        {{"version", status.version}});
  }
  if (reports_corruption(status)) alarms_.raise("corrupt", corrupt_store);
}

}  // namespace hansa::meta::etcd
