#include "catalog/catalog.h"

#include <algorithm>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "base/mutant.h"
#include "catalog/node_turns.h"
#include "catalog/plan/shared_commit.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_kinds.h"
#include "catalog/submission.h"

namespace hansa::catalog {

namespace {

// Returns true for keys that no request deletes without a trace. If such a key was absent at planning time and still
// is, the commit never happened. If it exists now, it will exist for as long as a delayed proposal can arrive (H8).
bool absence_proves(KeyKind kind) {
  switch (kind) {
    case KeyKind::delete_guard:
    case KeyKind::push_guard:
    case KeyKind::link:
    case KeyKind::manifest:
    case KeyKind::tick:
    case KeyKind::layout:
    case KeyKind::node: return true;
    default: return false;
  }
}

// Returns true if a commit that expects `key` to be absent can no longer apply once the key exists. Besides the keys
// above, these are the keys that concurrent first pushes race to create. A repository's kind is deleted only together
// with a write of its delete guard, which the push compares too. The conflict key of a quota is deleted only with its
// namespace, after all images of that namespace.
bool presence_lasts(std::string_view key) {
  const KeyKind kind = split_key(key).kind;
  return absence_proves(kind) || kind == KeyKind::repository_kind || key.starts_with(key_name::quota);
}

// Returns true if one of the commit's compares has failed permanently, so that it cannot apply however late it arrives.
// A revision never recurs, but a tag can be created and then deleted again.
Result<bool> can_never_apply(Snapshot& now, const meta::Commit& commit) {
  for (const meta::Compare& compare : commit.compares) {
    HANSA_TRY(const auto record, now.get(compare.key));
    Revision current = 0;
    if (record) current = compare.field == meta::Compare::Field::mod ? record->mod : record->create;
    if (current == compare.equals) continue;
    if (compare.equals != 0 || presence_lasts(compare.key)) return true;
  }
  return false;
}

std::string tombstone_of(std::string_view manifest_key) {
  std::string key(key_name::tombstone);
  key.append(manifest_key.substr(std::string_view(key_name::manifest).size()));
  return key;
}

// Only a restore may write unknown kinds, because it passes on the records of a newer version.
Result<void> check_record_kinds(const meta::Commit& commit) {
  const auto is_undeclared = [](const meta::Put& put) { return !backup_rule_of(put.key); };
  const auto found = std::ranges::find_if(commit.puts, is_undeclared);
  if (found == commit.puts.end() || commit.puts.back().key == restore_key) return {};
  return make_error(ErrorCode::internal, "the kind of the record " + found->key +
                                             " does not declare what a backup does with it (record_kinds.cc)");
}

}  // namespace

Catalog::Catalog(meta::MetadataStore& store, Read read, View& view, io::Clock& clock, io::Random& random, Logger& log)
    : store_(store),
      read_(std::move(read)),
      view_(view),
      clock_(clock),
      random_(random),
      log_(log),
      queue_(std::make_unique<WriteQueue>()),
      turns_(std::make_unique<NodeTurns>()) {}

Catalog::~Catalog() = default;

Result<std::unique_ptr<Catalog>> Catalog::open(meta::sqlite::Store& store, View& view, io::Clock& clock,
                                               io::Random& random, Logger& log) {
  HANSA_TRY(auto catalog, open(store, [&store] { return store.read(); }, view, clock, random, log));
  catalog->changes_ = &view.changes();
  return catalog;
}

Result<std::unique_ptr<Catalog>> Catalog::open(meta::MetadataStore& store, Read read, View& view, io::Clock& clock,
                                               io::Random& random, Logger& log) {
  std::unique_ptr<Catalog> catalog(new Catalog(store, std::move(read), view, clock, random, log));
  HANSA_RETURN_IF_ERROR(catalog->start());
  return catalog;
}

Result<void> Catalog::start() {
  if (const auto* view = dynamic_cast<const meta::InheritedView*>(&store_)) {
    if (const auto began = view->inherited_barrier()) last_barrier_ = began->since_boot.count();
  }
  HANSA_TRY(const Revision revision, learn_tick());
  const auto listener = [this](const meta::ChangeSet& changes) {
    if (changes.more) {
      tick_stale_ = true;
      mode_.invalidate();
    }
    for (const meta::Change& change : changes.changes) {
      if (ModeSource::depends_on(change.now.key)) mode_.invalidate();
      if (change.now.key != keys::tick || change.deleted) continue;
      if (const auto tick = decoded_.tick(change.now.value)) {
        newest_tick_.store(tick->number, std::memory_order_release);
      }
    }
  };
  HANSA_TRY(subscription_, store_.follow(revision, listener));
  return {};
}

Result<Revision> Catalog::learn_tick() {
  TickNumber known = newest_tick_.load(std::memory_order_acquire);
  HANSA_TRY(Snapshot now, snapshot());
  HANSA_TRY(const auto tick, now.tick());
  // If the change feed has updated the tick in the meantime, its value is newer than this snapshot.
  if (tick) newest_tick_.compare_exchange_strong(known, tick->record.number, std::memory_order_acq_rel);
  return now.revision();
}

TickNumber Catalog::newest_tick() {
  // If the view is unavailable, the next call tries again.
  if (tick_stale_.exchange(false) && !learn_tick()) tick_stale_ = true;
  return newest_tick_.load(std::memory_order_acquire);
}

Result<Snapshot> Catalog::snapshot() {
  HANSA_TRY(auto read, read_());
  return Snapshot(std::move(read), decoded_);
}

Result<Revision> Catalog::revision() {
  HANSA_TRY(const Snapshot now, snapshot());
  return now.revision();
}

io::Task<Result<void>> detail::visit_view(Catalog& catalog, Freshness freshness, std::optional<io::Pool> pool,
                                          std::string_view scope, const ViewVisitor& visitor) {
  const auto visit = [&]() -> Result<void> {
    HANSA_TRY(Snapshot view, catalog.snapshot());
    visitor(view);
    return {};
  };
  const auto visit_here = [&]() -> io::Task<Result<void>> { co_return visit(); };
  auto reads = pool ? io::blocking(*pool, visit) : visit_here();
  co_return co_await catalog.read(freshness, std::move(reads), scope);
}

io::Task<Result<meta::BarrierResult>> Catalog::barrier() {
  const io::InPhase phase(co_await io::current_context(), io::Phase::barrier);
  const std::int64_t began = clock_.boot().since_boot.count();
  auto passed = co_await store_.barrier();
  if (passed) {
    std::int64_t known = last_barrier_.load();
    while (known < began && !last_barrier_.compare_exchange_weak(known, began)) {
    }
  }
  co_return passed;
}

io::Task<Result<void>> Catalog::await_stable(std::string_view scope, Revision revision) {
  if (is_stable(scope, revision)) co_return {};
  const io::InPhase phase(co_await io::current_context(), io::Phase::peer);
  co_return co_await leases_.load()->await_stable(scope, revision);
}

io::Task<Result<void>> Catalog::await_stable(std::string_view scope) {
  if (leases_ == nullptr) co_return {};
  HANSA_CO_TRY(const Revision shown, revision());
  co_return co_await await_stable(scope, shown);
}

bool Catalog::passed_within(io::Duration span) const {
  const std::int64_t began = last_barrier_.load();
  return began != never && clock_.boot().since_boot.count() - began <= span.count();
}

io::Task<Result<Submitted>> Catalog::submit(Change change) {
  const io::InPhase phase(co_await io::current_context(), io::Phase::commit);
  Submission submission(*this, change);
  co_return co_await submission.run();
}

io::Task<Result<Submitted>> Catalog::submit(Planner planner, Weight weight, std::string_view scope) {
  return submit(Change{.planner = std::move(planner), .weight = weight, .scope = scope});
}

io::Task<Result<meta::CommitOutcome>> Catalog::commit(Plan plan, Revision planned_at) {
  HANSA_CO_RETURN_IF_ERROR(check_record_kinds(*plan.commit));
  View::Supply supply;
  if (plan.supply) supply = view_.supply(plan.supply->repository, plan.supply->digest, plan.supply->manifest);
  const auto outcome = co_await store_.commit(*plan.commit);
  if (!outcome && outcome.error().code == ErrorCode::out_of_space) {
    co_return co_await after_refusal(*std::move(plan.commit), planned_at, outcome.error());
  }
  if (!outcome) co_return outcome.error();
  if (outcome->status != meta::CommitStatus::unknown) co_return outcome;
  if (mutant(Mutant::unknown_commit_replanned)) co_return meta::CommitOutcome{meta::CommitStatus::conflict, 0};
  if (mutant(Mutant::unknown_commit_acked)) co_return meta::CommitOutcome{meta::CommitStatus::committed, planned_at};
  log_.warn("commit outcome is unknown; resubmitting", {{"operation", plan.commit->operation}});
  co_return co_await settle(*std::move(plan.commit), planned_at, plan.repeatable);
}

// An out-of-space error is final, but etcd may have applied the commit before it returned the error.
io::Task<Result<meta::CommitOutcome>> Catalog::after_refusal(meta::Commit commit, Revision planned_at, Error refusal) {
  const auto passed = co_await barrier();
  if (!passed) co_return meta::CommitOutcome{};
  HANSA_CO_TRY(const meta::CommitOutcome outcome, resolve_outcome(commit, planned_at, false));
  if (outcome.status == meta::CommitStatus::committed) co_return outcome;
  co_return refusal;
}

io::Task<Result<meta::CommitOutcome>> Catalog::settle(meta::Commit commit, Revision planned_at, bool repeatable) {
  io::MonotonicTime began = clock_.monotonic();
  bool was_slow = false;
  bool has_restarted = false;
  for (int attempt = 0;; ++attempt) {
    const io::Duration limit = stretched(settle_within);
    // The change of the leader that makes a store fast again may have lost the last attempt.
    if (was_slow && limit == settle_within && !std::exchange(has_restarted, true)) began = clock_.monotonic();
    was_slow = limit > settle_within;
    if (clock_.monotonic() - began >= limit) break;
    HANSA_CO_RETURN_IF_ERROR(co_await backoff(attempt));
    if (was_slow) {  // A slow etcd may give up every attempt, and apply the first one all the same.
      auto seen = resolve_outcome(commit, planned_at, repeatable);
      if (seen && seen->status == meta::CommitStatus::committed) co_return seen;
    }
    const auto again = co_await store_.commit(commit);
    // An error means only that this attempt had no effect. The first submission is still undecided.
    if (!again || again->status == meta::CommitStatus::unknown) continue;
    if (again->status == meta::CommitStatus::committed) co_return *again;
    const auto passed = co_await barrier();
    if (!passed) continue;
    auto judged = resolve_outcome(commit, planned_at, repeatable);
    if (judged) co_return judged;
  }
  co_return meta::CommitOutcome{};
}

Result<meta::CommitOutcome> Catalog::resolve_outcome(const meta::Commit& commit, Revision planned_at, bool repeatable) {
  HANSA_TRY(Snapshot now, snapshot());
  const auto wrote = [&](std::string_view key) -> Result<bool> {
    HANSA_TRY(const auto value, now.get(key));
    return value != nullptr && written_in_commit(value->value, commit.operation);
  };
  HANSA_TRY(const Revision last_commit, now.mod_of(meta::head_key));
  const meta::CommitOutcome committed{meta::CommitStatus::committed, last_commit};
  HANSA_TRY(const bool last, wrote(meta::head_key));
  if (last) return committed;
  std::vector<std::string_view> written;
  for (const meta::Put& put : commit.puts) {
    written.push_back(put.key);
    HANSA_TRY(const bool mine, wrote(put.key));
    if (mine) return committed;
    if (split_key(put.key).kind != KeyKind::manifest) continue;
    HANSA_TRY(const bool in_tombstone, wrote(tombstone_of(put.key)));  // The manifest was committed and then deleted.
    if (in_tombstone) return committed;
  }
  written.insert(written.end(), commit.deletes.begin(), commit.deletes.end());
  bool safe_to_replan = repeatable;  // A repeatable plan is harmless even if it was applied.
  for (const meta::Compare& compare : commit.compares) {
    if (compare.field != meta::Compare::Field::mod || std::ranges::find(written, compare.key) == written.end())
      continue;
    HANSA_TRY(const Revision mod, now.mod_of(compare.key));
    if (mod != compare.equals) continue;
    const KeyKind kind = split_key(compare.key).kind;
    if (mod == 0 && !absence_proves(kind)) continue;
    if (mod == 0 && kind == KeyKind::manifest) {
      HANSA_TRY(const Revision tombstone, now.mod_of(tombstone_of(compare.key)));
      if (tombstone > planned_at) continue;
    }
    safe_to_replan = true;
    break;
  }
  // The first submission may still be in transit, so the outcome is final only once it can no longer apply.
  HANSA_TRY(const bool dead, can_never_apply(now, commit));
  return safe_to_replan && dead ? meta::CommitOutcome{meta::CommitStatus::conflict, 0} : meta::CommitOutcome{};
}

io::Task<Result<void>> Catalog::backoff(int attempt) {
  return io::sleep_for(
      io::full_jitter(io::doubled(base_backoff, static_cast<unsigned>(attempt), max_backoff), random_));
}

}  // namespace hansa::catalog
