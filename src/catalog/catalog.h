// The catalog stores the registry's metadata: repositories, manifests, tags, blob links and cluster members. Callers
// read through read(), and write through submit(), which turns a change (change.h) into exactly one commit or one
// rejection.
//
//   auto plan = [=](const Planning& p) { return plan_delete_blob(p, name, digest); };
//   HANSA_CO_TRY(auto done, co_await catalog.submit(plan));
//
// Thread safety: may be used from any executor thread; submit() resumes on the caller's executor. Everything passed to
// open() must outlive the catalog, and no submit() may be in progress when it is destroyed.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/io/clock.h"
#include "base/io/executor.h"
#include "base/io/peer_records.h"
#include "base/io/random.h"
#include "base/io/task.h"
#include "base/log.h"
#include "base/result.h"
#include "catalog/change.h"
#include "catalog/job_table.h"
#include "catalog/mode.h"
#include "catalog/plan/record_writes.h"
#include "catalog/query/snapshot.h"
#include "catalog/view/view.h"
#include "store/meta/sqlite/store.h"
#include "store/meta/store.h"

namespace hansa::catalog {

// The interface through which the catalog uses read leases (docs/design/read-leases.md). The module read_lease
// implements it. Callers use the methods of Catalog, which also work without an implementation.
//
// Thread safety: all methods may be called from any executor.

// Set in meta::BarrierResult::round if a lease took the place of the barrier. Reads of one scope have the same round
// until that scope changes.
inline constexpr std::uint64_t leased_round = std::uint64_t{1} << 63U;
constexpr bool is_leased(const meta::BarrierResult& result) {
  return (result.round & leased_round) != 0;
}

// The time at which a request stops waiting for a barrier. If absent, it waits until the barrier passes or fails.
using ReadDeadline = std::optional<io::MonotonicTime>;

class ReadLeases {
 public:
  virtual ~ReadLeases() = default;
  // See the methods of Catalog with the same names.
  virtual io::Task<Result<meta::BarrierResult>> begin_read(std::string_view scope, ReadDeadline deadline) = 0;
  virtual bool is_stable(std::string_view scope, meta::Revision revision) const = 0;
  virtual io::Task<Result<void>> await_stable(std::string_view scope, meta::Revision revision) = 0;
  // Returns true if a node that has not applied `commit` could give a wrong answer under its lease.
  virtual bool affects_readers(const meta::Commit& commit) const = 0;
  // Waits until this node's own commit at `revision` is stable. Fails only with ErrorCode::cancelled.
  virtual io::Task<Result<void>> await_commit(meta::Revision revision) = 0;
};

// Number of conflicts after which submit() gives up, which takes a few seconds. Each conflict means that another commit
// succeeded.
inline constexpr int max_plan_attempts = 60;
// How long a commit with an unknown outcome is resubmitted before it is reported as ambiguous. This is long enough for
// the store to elect a new leader and short enough for a client to wait.
inline constexpr io::Duration settle_within = std::chrono::seconds(2);
inline constexpr io::Duration base_backoff = std::chrono::milliseconds(1);  // Doubles with each attempt, with jitter.
inline constexpr io::Duration max_backoff = std::chrono::milliseconds(200);

struct Submitted {
  Revision revision = 0;  // Revision of the commit, or of the snapshot if there was nothing to do.
  bool changed = false;
  std::string operation;
};

class Catalog;
class NodeTurns;
class WriteQueue;

// Says how new the answer of Catalog::read() must be. Suppose that a client has just moved a tag on another node.
enum class Freshness : std::uint8_t {
  // The answer comes from this node's view without any wait, and may have the old or the new digest. Use it for
  // background work, and for a decision that a commit checks again.
  local,
  // The answer may still have the old digest. But once it has had the new one, no node answers with the old one. Use it
  // before telling the outside what the view already shows, as an event does.
  monotonic,
  // The answer has the new digest, and is monotonic. Use it for an answer to a client. Fails during an outage.
  current,
};

// The implementation of Catalog::read(). It compiles one small coroutine per type of answer.
namespace detail {
using ViewVisitor = std::function<void(Snapshot&)>;
io::Task<Result<void>> visit_view(Catalog& catalog, Freshness freshness, std::optional<io::Pool> pool,
                                  std::string_view scope, const ViewVisitor& visitor);

template <class Answer>
io::Task<Answer> answer_of(Catalog& catalog, Freshness freshness, std::optional<io::Pool> pool, std::string_view scope,
                           std::function<Answer(Snapshot&)> query) {
  std::optional<Answer> answer;
  const ViewVisitor visitor = [&](Snapshot& view) { answer.emplace(query(view)); };
  HANSA_CO_RETURN_IF_ERROR(co_await visit_view(catalog, freshness, pool, scope, visitor));
  co_return *std::move(answer);
}
}  // namespace detail

// Takes the place of a pool in Catalog::read(), for a query of a few records.
inline constexpr std::optional<io::Pool> callers_thread;

class Catalog {
 public:
  using Read = std::function<Result<std::unique_ptr<meta::sqlite::ReadTransaction>>()>;

  // Opens a single-node catalog, whose records and view share one SQLite file.
  static Result<std::unique_ptr<Catalog>> open(meta::sqlite::Store& store, View& view, io::Clock& clock,
                                               io::Random& random, Logger& log);
  // Opens a catalog on any store. `read` must open a transaction on a view that follows `store`.
  static Result<std::unique_ptr<Catalog>> open(meta::MetadataStore& store, Read read, View& view, io::Clock& clock,
                                               io::Random& random, Logger& log);
  ~Catalog();

  // ---- Reading ----

  // Runs `query` on one snapshot, on a thread of `pool`. A query is a function that takes a Snapshot& and returns a
  // Result, which must not refer to the snapshot. Even a cancelled task waits for the query, so it may capture by
  // reference. `freshness` also holds if the query fails, because "not found" is an answer too. A `scope` (change.h)
  // that covers the query lets it ignore changes to other records.
  //
  //   HANSA_CO_TRY(auto keys, co_await catalog.read(Freshness::current, io::Pool::query, read_keys));
  template <class Query, class Answer = std::invoke_result_t<Query&, Snapshot&>>
  io::Task<Answer> read(Freshness freshness, std::optional<io::Pool> pool, Query query,
                        std::string_view scope = all_records) {
    return detail::answer_of<Answer>(*this, freshness, pool, scope, std::move(query));
  }
  // The short form for Freshness::local on the caller's thread, which needs no coroutine. The query also receives
  // `arguments`. Example: `catalog.read(&Snapshot::blob, repository, digest)`.
  template <class Query, class... Arguments>
  std::invoke_result_t<Query, Snapshot&, Arguments...> read(Query&& query, Arguments&&... arguments) {
    HANSA_TRY(Snapshot view, snapshot());
    return std::invoke(std::forward<Query>(query), view, std::forward<Arguments>(arguments)...);
  }
  // The form for an answer that is too large for one snapshot. `reads` makes any number of local reads, such as one for
  // each page of a list, and `freshness` holds for all of them.
  template <class Answer>
  io::Task<Answer> read(Freshness freshness, io::Task<Answer> reads, std::string_view scope = all_records) {
    if (freshness == Freshness::current) HANSA_CO_RETURN_IF_ERROR(co_await barrier());
    Answer answer = co_await std::move(reads);
    if (freshness != Freshness::local) HANSA_CO_RETURN_IF_ERROR(co_await await_stable(scope));
    co_return answer;
  }
  // Returns the revision that a local read would have now.
  Result<Revision> revision();
  // Waits for the view to catch up. A snapshot taken afterwards includes every commit acknowledged before the call.
  // It is for work that goes on to write, such as a background job after its election. An answer needs read().
  io::Task<Result<meta::BarrierResult>> barrier();

  // ---- The parts of read(), for the core. `./dev check` keeps extensions from calling them. ----

  // Returns a snapshot of the current view, which must not outlive the catalog. Blocks for at most a short read.
  Result<Snapshot> snapshot();
  // Like barrier(), but returns at once if this node has a read lease. The view may then lack what no client has seen
  // yet, and the records of background work (records/record_kinds.cc). It is meant
  // for answers about the content or the credential that `scope` names, and for nothing else. See ReadLeases.
  // In a cluster, it fails with ErrorCode::timeout at `deadline`, although the barrier might still pass.
  io::Task<Result<meta::BarrierResult>> begin_read(std::string_view scope, ReadDeadline deadline = std::nullopt) {
    ReadLeases* const leases = leases_;
    return leases != nullptr ? leases->begin_read(scope, deadline) : barrier();
  }
  // Waits until no node can answer without the changes of `scope` up to `revision`. Call it between reading a snapshot
  // and showing the result to a client, even after barrier(). Otherwise the client could see the old state afterwards.
  // Fails only with ErrorCode::cancelled.
  io::Task<Result<void>> await_stable(std::string_view scope, Revision revision);
  // Does the same for everything that the view has shown so far.
  io::Task<Result<void>> await_stable(std::string_view scope = all_records);
  // Returns true if await_stable() would not wait. Cheap.
  bool is_stable(std::string_view scope, Revision revision) const {
    const ReadLeases* const leases = leases_;
    return leases == nullptr || leases->is_stable(scope, revision);
  }

  // ---- Settings and clocks ----

  // If `leases` is null, begin_read() always passes a barrier. Otherwise it must exist until it has been replaced and
  // all calls have returned.
  void set_read_leases(ReadLeases* leases) { leases_ = leases; }
  // Makes submit() add each change of a tag to the history. Null turns that off. `rules` must exist until it has been
  // replaced and all calls have returned.
  void set_history(const HistoryRules* rules) { history_ = rules; }
  // Returns the owner of the registry's mode, by which submit() may refuse a change.
  ModeSource& mode() { return mode_; }
  // Makes submit() pass each plan to `guard`, which may be null.
  void set_site_guard(SiteGuard guard) { site_guard_ = guard; }
  // Returns true if any barrier that this process started within the last `span` (of boot time) has succeeded.
  bool passed_within(io::Duration span) const;
  io::BootTime boot_time() const { return clock_.boot(); }
  io::WallTime wall_time() const { return clock_.wall(); }
  io::Duration max_clock_skew() const { return clock_.max_skew(); }

  // ---- Writing ----

  // Plans `change` and commits it.
  // - If the planner rejects the operation, it runs once more after a barrier (H9) before the error is returned.
  // - A plan with Plan::queues waits behind this node's others that write one of its records, and may share their
  //   commit. Fails with ErrorCode::unavailable after max_queue_wait (write_queue.h).
  // - After a conflict, waits for the view to catch up and plans again. Fails with ErrorCode::unavailable after
  //   max_plan_attempts.
  // - If the outcome is unknown, resubmits the identical commit (H8). Fails with ErrorCode::ambiguous if the outcome
  //   cannot be determined.
  // - Returns a commit once it is stable, and a rejection or an empty plan once the records in Change::scope are.
  //
  // The planner may be called several times, each time with a new operation id.
  io::Task<Result<Submitted>> submit(Change change);
  // The same for a change that consists of a planner alone.
  io::Task<Result<Submitted>> submit(Planner planner, Weight weight = Weight::light,
                                     std::string_view scope = all_records);

  // Returns the per-repository change tracker, or null if the view is a replica that may be reloaded (see Changes).
  const Changes* changes() const { return changes_; }
  // Returns the blobs that have lost a reference since the previous call. Others may still reference them. Only the
  // sweep of files may call it.
  oci::ChangedDigests::Taken take_released_blobs() { return view_.take_released(revision().value_or(0)); }
  // Returns the newest tick number that this process has seen, or 0 before bootstrap. Cheap.
  TickNumber newest_tick();
  // Returns what this node knows about the speed of the members. It is empty on a single node.
  io::PeerRecords& peer_records() { return peer_records_; }
  // Returns the state of this node's background jobs.
  JobTable& jobs() { return jobs_; }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) { return store_.lease(ttl); }
  io::Duration stretched(io::Duration base) const { return store_.stretched(base); }  // See MetadataStore.

 private:
  friend class Submission;

  static constexpr std::int64_t never = -1;
  Catalog(meta::MetadataStore& store, Read read, View& view, io::Clock& clock, io::Random& random, Logger& log);
  Result<void> start();
  Result<Revision> learn_tick();  // Reads the tick from the view and returns the view's revision.
  io::Task<Result<meta::CommitOutcome>> after_refusal(meta::Commit commit, Revision planned_at, Error refusal);
  // Determines the outcome of a commit whose first submission had an unknown result. Returns `committed`, `conflict`
  // (the operation can safely be planned again) or `unknown`.
  Result<meta::CommitOutcome> resolve_outcome(const meta::Commit& commit, Revision planned_at, bool repeatable);
  io::Task<Result<meta::CommitOutcome>> commit(Plan plan, Revision planned_at);
  io::Task<Result<meta::CommitOutcome>> settle(meta::Commit commit, Revision planned_at, bool repeatable);
  io::Task<Result<void>> backoff(int attempt);

  meta::MetadataStore& store_;
  Read read_;
  View& view_;
  const Changes* changes_ = nullptr;
  std::atomic<ReadLeases*> leases_ = nullptr;
  std::atomic<const HistoryRules*> history_ = nullptr;
  std::atomic<SiteGuard> site_guard_ = nullptr;
  ModeSource mode_{[this] { return snapshot(); }};
  io::Clock& clock_;
  io::Random& random_;
  Logger& log_;
  const std::unique_ptr<WriteQueue> queue_;
  const std::unique_ptr<NodeTurns> turns_;
  io::PeerRecords peer_records_;
  JobTable jobs_;
  DecodeCaches decoded_;
  std::atomic<TickNumber> newest_tick_ = 0;
  std::atomic<bool> tick_stale_ = false;  // The view was reloaded, so newest_tick_ must be read from it again.
  // Boot time, in nanoseconds, at which the latest successful barrier started.
  std::atomic<std::int64_t> last_barrier_ = never;
  // Declared last so that it is destroyed before the members that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

}  // namespace hansa::catalog
