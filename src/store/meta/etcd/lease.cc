#include <algorithm>
#include <limits>
#include <utility>

#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

constexpr io::Duration lease_attempt = std::chrono::milliseconds(1000);
constexpr int keep_alives_per_ttl = 3;
constexpr int attempts_per_ttl = 4;  // Leaves time to try another endpoint if one does not respond.

// A member that has died on a slow etcd counts as alive for at most this long.
constexpr io::Duration max_stretched_ttl = std::chrono::seconds(20);
// From this latency on, renewals can fail for longer than that, so all leases get the longer TTL.
constexpr io::Duration very_slow_commit = std::chrono::seconds(3);
constexpr io::Duration very_slow_ttl = std::chrono::minutes(1);

// etcd counts in whole seconds.
io::Duration ttl_to_grant(io::Duration wanted, const Endpoints& endpoints) {
  if (endpoints.latency() >= very_slow_commit) wanted = std::max(wanted, very_slow_ttl);
  const io::Duration ttl = std::max(wanted, std::min(endpoints.stretched(wanted), max_stretched_ttl));
  return std::max<io::Duration>(std::chrono::ceil<std::chrono::seconds>(ttl), std::chrono::seconds(1));
}

// State shared by an EtcdLease and its renewal task.
struct LeaseState {
  // The expiry time, in nanoseconds on the monotonic clock.
  std::atomic<std::int64_t> until{};
  std::atomic<bool> ended = false;    // etcd reported that the lease has expired.
  std::atomic<bool> dropped = false;  // The EtcdLease was destroyed.
};

}  // namespace

class EtcdLease final : public Lease {
 public:
  EtcdLease(EtcdStore& store, LeaseId id, io::Duration wanted, io::Duration ttl, io::MonotonicTime requested_at)
      : store_(store), id_(id), wanted_(wanted), ttl_(ttl) {
    state_->until = (requested_at + ttl).since_origin.count();
  }
  ~EtcdLease() override {
    state_->dropped = true;
    if (!state_->ended) store_.end_lease(id_);
  }
  LeaseId id() const override { return id_; }
  bool alive() const override {
    return !state_->ended && store_.clock_.monotonic().since_origin.count() < state_->until;
  }
  bool is_outdated() const override {
    const io::Duration now = ttl_to_grant(wanted_, store_.endpoints_);
    return now > 2 * ttl_ || 2 * now <= ttl_;
  }
  io::Duration added_ttl() const override { return ttl_ - wanted_; }

  void start_renewal() {
    store_.executor_.post([store = &store_, id = id_, ttl = ttl_, state = state_] {
      if (store->closed_) return;
      store->scope_.spawn("lease", io::run_on(store->options_.control, keep_alive(store, id, ttl, state)));
    });
  }

 private:
  static io::Task<void> keep_alive(EtcdStore* store, LeaseId id, io::Duration ttl, std::shared_ptr<LeaseState> state) {
    // Avoids a busy loop when all endpoints fail immediately.
    constexpr io::Duration pause = std::chrono::milliseconds(100);
    io::Duration delay = ttl / keep_alives_per_ttl;
    while (!state->dropped && !state->ended) {
      auto slept = co_await io::sleep_for(delay);
      if (!slept || state->dropped) co_return;
      delay = ttl / keep_alives_per_ttl;
      if (store->options_.control != nullptr && store->options_.control->is_request_loop_stuck()) continue;
      const io::MonotonicTime requested_at = store->clock_.monotonic();
      const auto [channel, own] = store->endpoints_.current_for_leases();
      const io::Duration deadline = store->endpoints_.stretched(std::min(lease_attempt, ttl / attempts_per_ttl));
      auto renewed = co_await store->endpoints_.while_slow(*channel, own->lease_keep_alive(id, deadline));
      store->latency_.note_call(requested_at);
      if (renewed) {
        state->until = (requested_at + std::min(*renewed, ttl)).since_origin.count();
      } else if (renewed.error().code == ErrorCode::not_found) {
        state->ended = true;
      } else if (renewed.error().code == ErrorCode::cancelled) {
        co_return;
      } else {
        store->endpoints_.fail_over(channel);
        delay = pause;
      }
    }
  }

  EtcdStore& store_;
  LeaseId id_;
  io::Duration wanted_;
  io::Duration ttl_;
  std::shared_ptr<LeaseState> state_ = std::make_shared<LeaseState>();
};

io::Task<Result<std::unique_ptr<Lease>>> EtcdStore::lease(io::Duration ttl) {
  HANSA_CO_RETURN_IF_ERROR(co_await wait_until_available());
  const io::Duration whole = ttl_to_grant(ttl, endpoints_);
  io::MonotonicTime requested_at = clock_.monotonic();
  // All attempts use one id, so that those that time out leave no unused leases. etcd 3.6 stops applying entries for
  // two fsyncs whenever a lease ends, so on slow disks each unused lease would cause further timeouts.
  const LeaseId chosen = 1 + random_.below(std::numeric_limits<std::int64_t>::max());
  bool is_repeated = false;
  const auto call = [&](Channel& channel, io::Duration deadline) -> io::Task<Result<LeaseId>> {
    if (std::exchange(is_repeated, true) && endpoints_.is_slow()) {  // A renewal needs no commit to find the lease.
      const io::MonotonicTime began = clock_.monotonic();
      if (co_await channel.lease_keep_alive(chosen, deadline)) {
        requested_at = began;
        co_return chosen;
      }
    }
    auto granted = co_await channel.lease_grant(chosen, whole, deadline);
    if (!granted && granted.error().code == ErrorCode::exists) co_return chosen;
    co_return granted;
  };
  auto id = co_await endpoints_.read<LeaseId>(call);
  latency_.note_call(requested_at);
  if (!id && Endpoints::is_retryable(id.error())) {
    set_reachable(false);
    co_return make_error(ErrorCode::unavailable,
                         "failed to get a lease from the metadata store: " + id.error().message);
  }
  if (!id && id.error().code == ErrorCode::out_of_space) co_return space_.record_refusal();
  if (!id) co_return std::move(id).error();
  auto lease = std::make_unique<EtcdLease>(*this, *id, ttl, whole, requested_at);
  lease->start_renewal();
  co_return std::unique_ptr<Lease>(std::move(lease));
}

void EtcdStore::end_lease(LeaseId lease) {
  if (closed_) return;
  ++revoking_;
  executor_.post([this, lease] {
    if (closed_) return;
    auto revoke = [](EtcdStore* store, LeaseId id) -> io::Task<void> {
      auto revoked = co_await store->endpoints_.current()->lease_revoke(id, store->stretched(lease_attempt));
      if (!revoked)
        store->log_.debug("failed to revoke a lease; it will expire after its TTL",
                          {{"error", revoked.error().message}});
      --store->revoking_;
    };
    scope_.spawn("revoke", revoke(this, lease));
  });
}

}  // namespace hansa::meta::etcd
