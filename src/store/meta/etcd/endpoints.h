// Endpoints holds one channel per etcd member, tracks which one is in use and fails over to the next.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/io/stall_timeout.h"
#include "base/io/stretch.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "store/meta/etcd/channel.h"

namespace hansa::meta::etcd {

// The deadline of one attempt on one endpoint of a fast etcd.
inline constexpr io::Duration attempt_deadline = std::chrono::milliseconds(800);
// etcd gives up a request after 5 s and two election timeouts, so a read on a slow one is tried this often.
inline constexpr std::size_t max_slow_attempts = 12;

class Endpoints {
 public:
  explicit Endpoints(ChannelFactory channels) : channels_(std::move(channels)) {}

  // Replaces the list of endpoints. Unchanged endpoints keep their channels, and the current one stays current if it is
  // still listed and not slow. Fails with ErrorCode::invalid and keeps the old list if an endpoint is unusable.
  Result<void> set(std::vector<ChannelSettings> settings);
  std::size_t size() const;
  std::shared_ptr<Channel> current() const;
  std::vector<std::shared_ptr<Channel>> all() const;
  std::map<std::string, std::shared_ptr<Channel>> by_name() const;
  // Records whether the data of an endpoint differs from that of the majority. Such an endpoint is current only if all
  // are.
  void set_diverged(const std::string& endpoint, bool diverged);
  std::vector<std::string> diverged() const;
  // Makes `channel` the current one, if it is still listed.
  void use(const std::shared_ptr<Channel>& channel);
  // Records whether the version of etcd at this endpoint has correct linearizable reads.
  void set_linearizable(const std::shared_ptr<Channel>& channel, bool linearizable);
  // Returns true if this endpoint is known to have correct linearizable reads and no other endpoint is known to lack
  // them. The others matter because a read depends on the leader, which may be any of them.
  bool has_linearizable_reads(const Channel& channel) const;
  // Creates a separate channel to the current endpoint, for a watch (T3).
  Result<std::shared_ptr<Channel>> new_channel() const;
  struct LeaseChannel {
    std::shared_ptr<Channel> endpoint;  // The result of current().
    std::shared_ptr<Channel> own;       // A separate channel to that endpoint, so that no other call delays a renewal.
  };
  LeaseChannel current_for_leases();
  // Switches to the next endpoint if `failed` is still the current one.
  void fail_over(const std::shared_ptr<Channel>& failed);

  // Returns true if the last call of set() has marked the endpoint as slow.
  bool is_avoided(const std::shared_ptr<Channel>& channel) const;

  // LatencyMonitor reports the time of a commit, and which endpoints are silent or have no leader.
  void set_latency(io::Duration latency) { latency_ = latency; }
  void set_cut_off(const std::shared_ptr<Channel>& channel, bool cut_off);
  io::Duration latency() const { return latency_; }
  bool is_slow() const { return latency() > io::nominal_commit_latency; }
  io::Duration stretched(io::Duration base) const { return io::stretch_for_commits(base, latency_); }

  // Wraps a call that has a stretched deadline. It fails early with ErrorCode::ambiguous once a slow etcd no longer
  // explains the wait.
  template <class T>
  io::Task<Result<T>> while_slow(const Channel& channel, io::Task<Result<T>> call) const {
    return is_slow() ? watch_call(&channel, std::move(call)) : std::move(call);
  }

  // Tries an idempotent call on each endpoint in turn, for at most the stretched attempt_deadline each.
  template <class T, class Call>
  io::Task<Result<T>> read(Call call) {
    Error last = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
    const std::size_t tries = size();
    for (std::size_t i = 0; i < tries || (is_slow() && i < max_slow_attempts); ++i) {
      const auto channel = current();
      Result<T> reply = co_await while_slow(*channel, call(*channel, stretched(attempt_deadline)));
      if (reply || !is_retryable(reply.error())) co_return reply;
      last = std::move(reply).error();
      fail_over(channel);
    }
    co_return last;
  }

  // Returns true if a read that failed with `error` should be retried on another endpoint. A write may be retried only
  // after ErrorCode::unavailable.
  static bool is_retryable(const Error& error) {
    return error.code == ErrorCode::unavailable || error.code == ErrorCode::ambiguous;
  }

 private:
  template <class T>
  io::Task<Result<T>> watch_call(const Channel* channel, io::Task<Result<T>> call) const {
    io::StallLimit interval = [] { return attempt_deadline; };
    io::ProgressCounter explained = [this, channel, checks = std::uint64_t{0}]() mutable {
      const MutexLock guard(mutex_);
      return is_slow() && !cut_off_.contains(channel) ? ++checks : checks;
    };
    auto reply = co_await io::with_stall_timeout(std::move(interval), std::move(explained), std::move(call));
    if (reply || reply.error().code != ErrorCode::timeout) co_return reply;
    co_return make_error(ErrorCode::ambiguous, "etcd did not respond in time");
  }
  // Makes the first endpoint from `index` on the current one that has not diverged and, if possible, is not slow.
  void choose(std::size_t index) HANSA_REQUIRES(mutex_);

  ChannelFactory channels_;
  mutable Mutex mutex_;
  std::vector<ChannelSettings> settings_ HANSA_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<Channel>> open_ HANSA_GUARDED_BY(mutex_);
  // Has an entry for each channel in `open_` whose version is known.
  std::map<const Channel*, bool> linearizable_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> diverged_ HANSA_GUARDED_BY(mutex_);
  std::set<std::string> avoided_ HANSA_GUARDED_BY(mutex_);
  std::set<const Channel*> cut_off_ HANSA_GUARDED_BY(mutex_);
  LeaseChannel for_leases_ HANSA_GUARDED_BY(mutex_);
  std::atomic<io::Duration> latency_{};
  std::size_t current_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::meta::etcd
