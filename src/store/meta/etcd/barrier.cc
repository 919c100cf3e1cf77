// Barriers of EtcdStore. Concurrent barriers form a round that shares one read of `head`, and the rate of rounds is
// limited under load.
#include <algorithm>

#include "base/mutant.h"
#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {
namespace {

// Minimum time between two rounds, per cluster member. It bounds the total load on etcd (T3).
constexpr io::Duration gap_per_member_by_read = std::chrono::microseconds(200);
constexpr io::Duration gap_per_member_by_log = std::chrono::milliseconds(2);
// etcd counts as loaded if a read takes longer than the gap of this many members. So callers that never overlap cannot
// build a queue in etcd, however many members have one.
constexpr int members_of_slow_read = 10;
// After a round, a busy node waits briefly for its callers to send their next request. This doubles the number of
// callers that share one read.
constexpr io::Duration linger_per_waiter = std::chrono::microseconds(27);
constexpr io::Duration max_linger = std::chrono::microseconds(2500);
constexpr int expiry_checks_per_deadline = 12;     // How often expired waiters are checked for.
constexpr std::string_view absent_key = "absent";  // This key is never written.
constexpr int waits_for_view = 3;                  // The barrier deadline is divided into this many waits for the view.

Error unreachable_error(const Error& cause) {
  return make_error(ErrorCode::unavailable,
                    "the metadata store is unreachable; try again later (" + cause.message + ")");
}

Error view_outdated_error() {
  return make_error(ErrorCode::unavailable, "this node's view of the metadata is not up to date; try again soon");
}

Error view_lagging_error() {
  return make_error(ErrorCode::unavailable, "this node's view of the metadata is lagging; try again soon");
}

}  // namespace

// In every version of etcd, a transaction that may write
// goes through the log and is answered when it is applied. This one deletes a key that never exists, so it creates no
// revision, triggers no watch, uses no space and succeeds even when etcd is full.
TxnRequest head_read_via_log(const std::string& prefix) {
  TxnRequest request;
  request.success.push_back(
      {.kind = TxnOperation::Kind::remove, .key = prefix + std::string(absent_key), .value = {}, .lease = 0});
  request.success.push_back(
      {.kind = TxnOperation::Kind::range, .key = prefix + std::string(head_key), .value = {}, .lease = 0});
  return request;
}

io::Task<Result<BarrierResult>> EtcdStore::barrier() {
  auto known = known_availability();
  if (waiting_.size() + awaiting_probe_ >= options_.max_waiting) {
    co_return make_error(ErrorCode::too_many, "too many requests wait for the metadata; try again");
  }
  if (!known) {
    ++awaiting_probe_;
    known = co_await wait_until_available();
    --awaiting_probe_;
  }
  HANSA_CO_RETURN_IF_ERROR(*std::move(known));
  co_return co_await waiting_.wait(clock_.monotonic() + options_.barrier_deadline);
}

io::Task<Result<void>> EtcdStore::wait_for_waiters(BarrierQueue::Ticket after) {
  auto wait = io::wait_for<bool>([this, after](io::Completion<bool> done) -> io::Work {
    waiting_.when_after(after, [done] { done.complete(true); });
    return [this, done] {
      waiting_.cancel_wake();
      done.complete(false);
    };
  });
  const bool arrived = co_await wait;
  if (!arrived) co_return make_error(ErrorCode::cancelled, "the wait for barrier requests was cancelled");
  co_return {};
}

io::Task<void> EtcdStore::barrier_loop() {
  io::TaskContext& context = co_await io::current_context();
  BarrierQueue::Ticket served = 0;
  while (!context.cancelled()) {
    auto arrived = co_await wait_for_waiters(served);
    if (!arrived) continue;
    const io::MonotonicTime began = clock_.monotonic();
    const Round round{.first = served + 1, .last = waiting_.newest()};
    served = round.last;
    if (!std::exchange(expiring_, true)) scope_.spawn("expire barriers", expire_loop());
    const BarrierQueue::Ticket newest = co_await barrier_round(round);
    const io::Duration gap = by_log_ ? gap_per_member_by_log : gap_per_member_by_read;
    // A gap only helps if it lets callers share a read. It would just delay one whose requests follow each other.
    const bool alone = newest == round.first;
    if (alone && clock_.monotonic() - began <= gap * members_of_slow_read) continue;
    co_await linger(newest, round.last - round.first + 1);
    const io::Duration left = gap * static_cast<std::int64_t>(options_.members()) - (clock_.monotonic() - began);
    if (left <= io::Duration::zero()) continue;
    if (!co_await io::sleep_for(left)) break;
  }
  waiting_.end(make_error(ErrorCode::unavailable, "this node is stopping"));
}

// Waits until as many new callers have arrived as the last round answered, counted from the moment of the answer. If a
// read takes longer than callers take to return, they would otherwise split permanently into two groups that are served
// by alternate reads.
io::Task<void> EtcdStore::linger(BarrierQueue::Ticket newest, std::size_t answered) {
  if (answered < 2) co_return;
  const io::Duration limit = std::min(linger_per_waiter * static_cast<std::int64_t>(answered), max_linger);
  auto waited = co_await io::with_deadline(limit, wait_for_waiters(newest + answered - 1));
  static_cast<void>(waited.has_value());  // After a timeout the next round serves those that have arrived.
}

// Runs while there are waiters. A waiter whose deadline would pass before the next check expires at this one.
io::Task<void> EtcdStore::expire_loop() {
  const io::Duration step = options_.barrier_deadline / expiry_checks_per_deadline;
  while (waiting_.size() > 0) {
    if (!co_await io::sleep_for(step)) break;
    const io::Duration extension = endpoints_.stretched(options_.barrier_deadline) - options_.barrier_deadline;
    waiting_.expire(clock_.monotonic() + (step - extension),
                    progress_.state().loading ? view_loading_error() : view_lagging_error());
  }
  expiring_ = false;
}

// Reads `head` once for all waiters of the round. If the view is behind, a separate task waits for it, so that the next
// round can start.
io::Task<BarrierQueue::Ticket> EtcdStore::barrier_round(Round round) {
  // The read can reveal a rollback only if the view was verified before the read began.
  if (progress_.state().loading) {
    auto loaded =
        co_await io::with_deadline(endpoints_.stretched(options_.barrier_deadline), progress_.wait_revision(0));
    if (!loaded) {
      waiting_.answer(round.first, round.last, view_outdated_error());
      co_return waiting_.newest();
    }
  }
  const io::BootTime began = clock_.boot();
  const auto before = progress_.state();
  auto head = co_await read_head();
  const BarrierQueue::Ticket newest = waiting_.newest();
  update_health([&round](StoreHealth& health) {
    health.barriers += round.last - round.first + 1;
    ++health.barrier_reads;
  });
  if (!head) {
    set_reachable(false);
    waiting_.answer(round.first, round.last, unreachable_error(head.error()));
    co_return newest;
  }
  set_reachable(true);
  check_for_rollback(before, *head);
  auto state = progress_.state();
  if (!state.loading && state.head.version >= head->version && !heads_.agree_with(head->version, head->operation)) {
    handle_rollback();
    state = progress_.state();
  }
  if (!state.loading && (state.head.version >= head->version || mutant(Mutant::barrier_ignores_head))) {
    complete_round(round, began, state.revision);
    co_return newest;
  }
  scope_.spawn("barrier", wait_for_view(*std::move(head), round, began));
  co_return newest;
}

// Also completes earlier rounds, because a view that has caught up with this read has caught up with all earlier ones.
void EtcdStore::complete_round(const Round& round, io::BootTime began, Revision revision) {
  update_health([began](StoreHealth& health) {
    health.passed_once = true;
    health.last_barrier = std::max(health.last_barrier, began);
  });
  waiting_.answer(0, round.last, BarrierResult{.revision = revision, .round = ++answered_rounds_});
}

io::Task<void> EtcdStore::wait_for_view(HeadRead head, Round round, io::BootTime began) {
  for (int i = 0; i < waits_for_view; ++i) {
    const Revision previous = progress_.state().revision;
    auto reached = co_await io::with_deadline(endpoints_.stretched(options_.barrier_deadline) / waits_for_view,
                                              progress_.wait_version(head.version));
    if (reached && heads_.agree_with(head.version, head.operation)) {
      complete_round(round, began, *reached);
      co_return;
    }
    if (reached) {
      handle_rollback();
      continue;
    }
    if (reached.error().code != ErrorCode::timeout) {
      waiting_.answer(round.first, round.last, std::move(reached).error());
      co_return;
    }
    // The newest event may have been lost or the stream may be dead. Reopening the watch requests the missing events
    // again.
    if (progress_.state().revision == previous && !progress_.state().loading) {
      interrupt_older(endpoints_.stretched(options_.barrier_deadline));
    }
  }
  waiting_.answer(round.first, round.last, view_outdated_error());
}

// ---- head -------------------------------------------------------------------------------------------------------

io::Task<Result<EtcdStore::HeadRead>> EtcdStore::read_head() {
  const auto call = [this](Channel& channel, io::Duration deadline) -> io::Task<Result<HeadRead>> {
    const io::MonotonicTime began = clock_.monotonic();
    auto head = co_await read_head_at(channel, deadline);
    latency_.note_call(began);
    co_return head;
  };
  co_return co_await endpoints_.read<HeadRead>(call);
}

io::Task<Result<EtcdStore::HeadRead>> EtcdStore::read_head_at(Channel& channel, io::Duration deadline) {
  Header header;
  RangeReply head;
  if (endpoints_.has_linearizable_reads(channel)) {
    HANSA_CO_TRY(head, co_await channel.range({.key = key(head_key), .end = {}}, deadline));
    header = head.header;
  } else {
    HANSA_CO_TRY(TxnReply reply, co_await channel.txn(head_read_via_log(options_.prefix), deadline));
    if (reply.ranges.empty())
      co_return make_error(ErrorCode::internal, "etcd's transaction response lacks the requested key");
    head = std::move(reply.ranges.front());
    header = reply.header;
  }
  HeadRead out{.version = 0, .operation = {}, .revision = header.revision};
  if (!head.values.empty()) {
    out.version = head.values.front().version;
    out.operation = head_operation(head.values.front().value);
  }
  co_return out;
}

// If etcd is behind the state that the view had before the read, etcd was restored from a backup (H2). The current
// state of the view cannot be used, because the watch may deliver a newer commit before the response to the read
// arrives.
void EtcdStore::check_for_rollback(const ViewProgress::State& before, const HeadRead& head) {
  if (before.loading || progress_.state().loading) return;
  update_health([&head](StoreHealth& health) { health.target = std::max(health.target, head.revision); });
  if (!was_rolled_back(before.head, before.revision, head.version, head.operation, head.revision)) return;
  handle_rollback();
}

void EtcdStore::handle_rollback() {
  auto stopped = progress_.state();
  stopped.loading = true;  // Stops serving reads from the view.
  progress_.set(stopped);
  raise_rewound(
      "the metadata store was rolled back, probably by a restore from a backup; reloading this node's view, "
      "and deleting no blob data until the alarm is cleared");
  must_discard_ = true;
  must_load_ = true;
  ++resyncs_asked_;
  interrupt();
}

void EtcdStore::raise_rewound(std::string_view message) {
  alarms_.raise(rewound_alarm, message);
  writer_.renew();
}

}  // namespace hansa::meta::etcd
