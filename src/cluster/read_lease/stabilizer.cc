#include "cluster/read_lease/stabilizer.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "cluster/read_lease/peer_calls.h"
#include "cluster/read_lease/registration.h"

namespace hansa::read_lease {
namespace {

constexpr io::Duration max_wait_for_feed = std::chrono::milliseconds(50);
constexpr io::Duration max_wait_for_coordinator = std::chrono::milliseconds(500);
// With so few readers, the further call to a coordinator would cost more than it saves.
constexpr std::size_t max_readers_asked_directly = 3;
constexpr std::size_t max_readers_asked_directly_on_log = 8;
constexpr io::Duration confirm_retry_pause = std::chrono::milliseconds(50);
constexpr io::Duration stability_check_interval = std::chrono::milliseconds(100);
constexpr int max_failed_confirmations = 3;
constexpr io::Duration idle_stabilizer_interval = std::chrono::hours(1);
constexpr io::Duration pause_after_failed_coordinator = std::chrono::seconds(3);
constexpr io::Duration overlap_memory = std::chrono::milliseconds(300);
constexpr io::Duration confirmation_period_per_reader = std::chrono::milliseconds(15);
constexpr io::Duration max_confirmation_period = std::chrono::milliseconds(100);

// A round calls every reader, so the rounds of a larger cluster are rarer: 45 ms apart with six, and 90 ms with nine.
io::Duration confirmation_period(std::size_t readers) {
  const int further = std::max(1, static_cast<int>(readers) - static_cast<int>(max_readers_asked_directly));
  return std::min(max_confirmation_period, further * confirmation_period_per_reader);
}

}  // namespace

io::Task<Result<void>> Stabilizer::await_snapshot(std::string_view scope, Revision revision) {
  return wait(tracker_.applied(), scope, revision, Route::through_coordinator);
}

// A commit log has no watch that would bring the commit to a coordinator at once.
io::Task<Result<void>> Stabilizer::await_commit(Revision revision) {
  return wait(tracker_.verified(), catalog::all_records, revision,
              ports_.on_commit_log ? Route::direct : Route::through_coordinator);
}

// While the waits for different revisions overlap, they begin together at fixed times, and so share one call to each
// reader. The writes of a lone client never overlap.
io::Task<Result<void>> Stabilizer::coordinate(Revision revision) {
  if (tracker_.verified().value() >= revision && tracker_.is_stable(catalog::all_records, revision)) co_return {};
  const io::MonotonicTime now = ports_.clock.monotonic();
  const bool is_other = last_coordinated_.exchange(revision) != revision;
  if (++coordinating_ > 1 && is_other) busy_until_ = now + overlap_memory;
  Result<void> done = co_await await_view_or_decline(revision);
  if (done && now < busy_until_.load()) {
    const io::Duration period = confirmation_period(tracker_.reader_count());
    done = co_await io::sleep_for(period - (ports_.clock.monotonic() - io::MonotonicTime()) % period);
  }
  if (done) done = co_await wait(tracker_.verified(), catalog::all_records, revision, Route::direct);
  --coordinating_;
  co_return done;
}

// A commit log has no watch, so a late view is normal there, and that of the next reader would be no earlier.
io::Task<Result<void>> Stabilizer::await_view_or_decline(Revision revision) {
  Level& view = tracker_.verified();
  if (view.value() == 0) tracker_.catch_up();
  if (ports_.on_commit_log || view.value() >= revision) co_return {};
  if (const io::Duration limit = time_to_wait_for_view(revision); limit > io::Duration::zero()) {
    HANSA_CO_TRY(const bool reached, co_await view.wait(revision, limit));
    if (!reached && limit >= max_wait_for_feed) tracker_.catch_up();
  }
  if (view.value() >= revision) co_return {};
  co_return make_error(ErrorCode::conflict, "the view of this node is behind; ask another reader");
}

io::Duration Stabilizer::time_to_wait_for_view(Revision revision) {
  const MutexLock guard(mutex_);
  return lag_.time_to_wait(revision, tracker_.verified().value(), ports_.clock.monotonic());
}

// The tracker knows the readers and the changes up to `revision` once `position` has reached it.
io::Task<Result<void>> Stabilizer::wait(Level& position, std::string_view scope, Revision revision, Route route) {
  // After this time no reader can have a lease from before the revision, even one that this node does not know.
  const io::MonotonicTime limit = ports_.clock.monotonic() + with_margin(catalog::max_read_lease);
  while (ports_.clock.monotonic() < limit) {
    if (position.value() >= revision) {
      if (tracker_.is_stable(scope, revision)) break;
      HANSA_CO_RETURN_IF_ERROR(co_await wait_for_readers(tracker_.last_change(scope, revision), route));
      continue;
    }
    if (position.value() == 0) tracker_.catch_up();
    HANSA_CO_TRY(const bool reached, co_await position.wait(revision, max_wait_for_feed));
    if (!reached) tracker_.catch_up();
  }
  co_return {};
}

io::Task<Result<void>> Stabilizer::wait_for_readers(Revision revision, Route route) {
  const io::MonotonicTime began = ports_.clock.monotonic();
  const io::Duration left = tracker_.time_left(revision);
  if (left == io::Duration::zero()) co_return {};
  bool stable = false;
  const std::size_t few = ports_.on_commit_log ? max_readers_asked_directly_on_log : max_readers_asked_directly;
  if (route == Route::through_coordinator && tracker_.reader_count() > few && began >= direct_until_.load()) {
    request(revision, route);
    HANSA_CO_TRY(stable, co_await tracker_.stable().wait(revision, std::min(left, max_wait_for_coordinator)));
  }
  if (!stable) {
    request(revision, Route::direct);
    const std::uint64_t epoch = tracker_.epoch();
    // A revocation shortens the wait, and a restart of the tracker voids the confirmations.
    for (io::Duration now_left = left; !stable && now_left > io::Duration::zero() && epoch == tracker_.epoch();) {
      HANSA_CO_TRY(stable, co_await tracker_.stable().wait(revision, std::min(now_left, stability_check_interval)));
      if (!stable) now_left = tracker_.time_left(revision);
    }
  }
  const io::Duration waited = ports_.clock.monotonic() - began;
  ++waits_;
  waited_ += waited.count();
  if (!stable || waited >= left) ++expired_waits_;
  co_return {};
}

void Stabilizer::request(Revision revision, Route route) {
  const MutexLock guard(mutex_);
  Demand& known = route == Route::direct ? direct_ : indirect_;
  if (known.epoch == tracker_.epoch() && known.revision >= revision) return;
  known = {.revision = revision, .epoch = tracker_.epoch()};
  requests_.increment();
}

Stabilizer::Demand Stabilizer::demand(Route route) {
  const MutexLock guard(mutex_);
  const std::uint64_t epoch = tracker_.epoch();
  return {.revision = tracker_.to_confirm((route == Route::direct ? direct_ : indirect_).revision), .epoch = epoch};
}

io::Task<void> Stabilizer::run(io::TaskScope& scope) {
  std::uint64_t served = 0;
  Revision asked_coordinator_for = 0;
  while (co_await requests_.wait(served + 1, idle_stabilizer_interval)) {
    served = requests_.value();
    for (Reader& reader : tracker_.blockers(demand(Route::direct).revision)) {
      if (asking_.insert(reader.boot).second) scope.spawn("ask a reader to confirm", ask(std::move(reader.boot)));
    }
    const Revision indirect = demand(Route::through_coordinator).revision;
    if (std::exchange(asked_coordinator_for, indirect) != indirect && !std::exchange(asking_coordinator_, true)) {
      scope.spawn("ask a reader for stability", ask_coordinator());
    }
  }
}

// Runs until the reader blocks nothing that a task waits for.
io::Task<void> Stabilizer::ask(std::string boot) {
  int failures = 0;
  while (true) {
    const Demand wanted = demand(Route::direct);
    const std::optional<Reader> reader = tracker_.blocker(boot, wanted.revision);
    if (!reader) break;
    // The later changes in the view need a confirmation too, which would otherwise take another call.
    const Revision newest = std::max(wanted.revision, tracker_.to_confirm(tracker_.verified().value()));
    auto responder = co_await call_peer(ports_, reader->node, confirm_verb, newest, reader->span / 2);
    if (responder && *responder == boot) {
      tracker_.confirm(boot, newest, wanted.epoch);
      failures = 0;
      continue;
    }
    const Error error = responder ? make_error(ErrorCode::conflict, "another process responds under its node id")
                                  : std::move(responder).error();
    if (error.code == ErrorCode::cancelled) break;
    const bool missed = error.code == ErrorCode::timeout || ++failures >= max_failed_confirmations;
    if (missed && !reader->revoked_at) co_await evictor_.revoke(*reader, error.message);
    const io::Duration pause = missed ? reader->span / 4 : confirm_retry_pause;
    if (!co_await io::sleep_for(pause)) break;
  }
  asking_.erase(boot);
}

// Without an answer from the coordinator, this node asks all readers itself.
io::Task<void> Stabilizer::ask_coordinator() {
  while (true) {
    const Demand wanted = demand(Route::through_coordinator);
    if (tracker_.stable().value() >= wanted.revision) break;
    if (const auto stable = co_await call_coordinators(wanted.revision); !stable) {
      // A coordinator that declines does so quickly, and may have caught up by the next write.
      if (stable.error().code != ErrorCode::conflict) {
        direct_until_ = ports_.clock.monotonic() + pause_after_failed_coordinator;
      }
      request(demand(Route::through_coordinator).revision, Route::direct);
      break;
    }
    tracker_.accept_stable(wanted.revision, wanted.epoch);
    if (tracker_.stable().value() < wanted.revision) break;
  }
  asking_coordinator_ = false;
}

// All nodes turn to the same reader when a coordinator declines, so their writes still share the confirmations.
io::Task<Result<void>> Stabilizer::call_coordinators(Revision revision) {
  std::vector<Reader> readers = tracker_.other_readers();
  if (auto own = tracker_.own_record()) readers.push_back(*std::move(own));
  const std::vector<Reader> coordinators = coordinators_of(std::move(readers), revision, [this](const Reader& reader) {
    return ports_.members != nullptr && ports_.members->avoids(io::NodeId(reader.node));
  });
  Result<void> stable = make_error(ErrorCode::unavailable, "no reader can be the coordinator");
  for (const Reader& coordinator : coordinators) {
    if (coordinator.boot == ports_.boot) {
      stable = co_await io::with_deadline(max_wait_for_coordinator, coordinate(revision));
    } else {
      auto answer = co_await call_peer(ports_, coordinator.node, await_verb, revision, max_wait_for_coordinator);
      stable = answer ? Result<void>() : Result<void>(std::move(answer).error());
    }
    if (stable || stable.error().code != ErrorCode::conflict) break;
  }
  co_return stable;
}

void Stabilizer::add_statistics(Statistics& statistics) const {
  statistics.waits = waits_;
  statistics.waited = io::Duration(waited_.load());
  statistics.expired_waits = expired_waits_;
}

namespace {

// The time between two checks is random and grows with the number of readers, so that few nodes try the same commit.
constexpr io::Duration min_eviction_interval = std::chrono::milliseconds(250);
constexpr io::Duration eviction_jitter_per_reader = std::chrono::milliseconds(200);
constexpr io::Duration idle_eviction_interval = std::chrono::minutes(1);

}  // namespace

io::Task<void> Evictor::run() {
  while (true) {
    const std::uint64_t events = tracker_.events().value();
    const std::size_t readers = tracker_.other_readers().size();
    if (readers == 0) {
      if (!co_await tracker_.events().wait(events + 1, idle_eviction_interval)) co_return;
      continue;
    }
    const auto jitter = ports_.random.below(static_cast<std::uint64_t>(eviction_jitter_per_reader.count()) * readers);
    if (!co_await io::sleep_for(min_eviction_interval + io::Duration(jitter))) co_return;
    co_await check_readers();
  }
}

io::Task<void> Evictor::check_readers() {
  const std::vector<Reader> readers = tracker_.other_readers();
  std::set<std::string> running;
  for (const cluster::MemberState& member : ports_.members->members()) {
    if (member.alive) running.insert(member.record.boot);
  }
  for (const Reader& reader : readers) {
    if (!reader.revoked_at) {
      if (!running.contains(reader.boot)) co_await revoke(reader, "the process is no longer a member");
    } else if (ports_.clock.monotonic() - *reader.revoked_at >= with_margin(reader.span)) {
      const auto removed = co_await submit_for(ports_.catalog, reader, plan_remove);
      if (!removed) ports_.log.debug("failed to remove a revoked reader", {{"error", removed.error().message}});
    }
  }
}

io::Task<void> Evictor::revoke(Reader reader, std::string reason) {
  const auto changed = co_await submit_for(ports_.catalog, reader, plan_revoke);
  if (!changed) {
    ports_.log.debug("failed to revoke a read lease", {{"member", reader.node}, {"error", changed.error().message}});
  } else if (*changed) {
    ++revocations_;
    ports_.log.warn("revoked the read lease of a member", {{"member", reader.node}, {"error", std::move(reason)}});
  }
}

}  // namespace hansa::read_lease
