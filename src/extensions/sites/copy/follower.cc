#include "extensions/sites/copy/follower.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/mutant.h"
#include "catalog/jobs/runner.h"
#include "catalog/running_pushes.h"
#include "extensions/sites/comparison.h"
#include "extensions/sites/copy/access.h"
#include "extensions/sites/copy/additions.h"
#include "extensions/sites/copy/removals.h"

namespace hansa::sites {
namespace {

constexpr std::size_t records_per_commit = 12;

// Stores the changes of a backlog, in an order that never shows an image to more readers than the primary did.
class Applier {
 public:
  Applier(const Writer& writer, Source& primary, Backlog& backlog)
      : ports_(writer.ports),
        writer_(writer),
        backlog_(backlog),
        additions_(writer, primary, backlog),
        removals_(writer, primary) {}

  io::Task<Result<void>> revoke() {
    const Changes changes = backlog_.unrevoked();
    for (const Change& change : changes) {
      const Item& item = *change.item;
      if (item.kind() != Shared::revocation || item.value.is_null()) continue;
      HANSA_CO_TRY(const Json own, ports_.catalog.read(read_value, item.key));
      if (own == item.value) continue;
      HANSA_CO_RETURN_IF_ERROR(co_await ports_.accounts.signing_keys().revoke_tokens(json_string(item.value, "user")));
    }
    Result<void> outcome;
    co_await store_records(changes, Extent::revocations, [&](const Change& change, const Result<void>& stored) {
      if (stored) return backlog_.note_revoked(change);
      outcome = Error(stored.error()).with_context("failed to copy the " + label_of(change.item->key));
    });
    co_return outcome;
  }

  // REQUIRES: the backlog has a complete state of the primary, and its revocations are stored.
  void start_lanes(io::TaskScope& tasks) {
    for (auto& [lane, changes] : backlog_.due(ports_.clock.boot(), busy_)) {
      busy_.insert(lane);
      tasks.spawn("copy from the primary", run_lane(lane, std::move(changes)));
    }
  }

  // Keeps garbage collection from taking the first layers of an image whose transfer outlasts the grace period.
  io::Task<Result<void>> keep_arrived_parts() {
    for (const std::string& lane : busy_) {
      if (const auto name = oci::RepositoryName::parse(lane)) transfers_.note_arrival(*name);
    }
    return transfers_.commit();
  }

 private:
  using Report = std::function<void(const Change&, const Result<void>&)>;

  // Waits for a current view before planning. On a stale view, a planner could wrongly find nothing to do, and no
  // commit would then detect the mistake.
  io::Task<void> run_lane(std::string lane, Changes changes) {
    if (co_await ports_.catalog.barrier()) {
      auto work = lane.empty() ? remove_and_grant(changes) : add_and_purge(changes);
      co_await std::move(work);
    }
    busy_.erase(lane);
  }

  io::Task<void> add_and_purge(const Changes& changes) {
    Changes additions;
    Changes purges;
    for (const Change& change : changes) (change.item->kind() == Shared::purge ? purges : additions).push_back(change);
    if (!co_await additions_.copy(additions)) co_return;
    for (const Change& stamp : purges) {
      if (!stamp.has_predecessor) backlog_.finish(stamp, co_await removals_.purge(stamp), ports_.clock.boot());
    }
  }

  io::Task<void> remove_and_grant(const Changes& changes) {
    std::map<std::string, Changes> removals;
    std::map<Shared, Changes> grants;  // In this order, owners precede their keys and namespaces their robots.
    for (const Change& change : changes) {
      const Item& item = *change.item;
      (is_access(item.kind()) ? grants[item.kind()] : removals[repository_in(item.key)]).push_back(change);
    }
    std::set<std::string> unfinished;  // Namespaces with a failed deletion. Their new grants must wait.
    const Report report = [&](const Change& change, const Result<void>& outcome) {
      backlog_.finish(change, outcome, ports_.clock.boot());
      if (!outcome) unfinished.insert(namespace_in(change.item->key));
    };
    if (mutant(Mutant::standby_ignores_order) && !grants.empty()) removals.clear();
    for (const auto& [repository, some] : removals) {
      const auto outcomes = co_await removals_.remove(some);
      for (std::size_t i = 0; i < some.size(); ++i) report(some[i], outcomes[i]);
    }
    const auto must_wait = [&](const Change& change) { return unfinished.contains(namespace_in(change.item->key)); };
    for (const Change& change : grants[Shared::name_space]) {
      if (must_wait(change)) continue;
      if (const Result<void> ended = co_await removals_.end_namespace(change); !ended) report(change, ended);
    }
    for (auto& [kind, some] : grants) {
      if (kind == Shared::name_space || kind == Shared::robot) std::erase_if(some, must_wait);
      co_await store_records(some, Extent::everything, report);
    }
  }

  // After an error each record has its own commit, so that one cannot hold back the others.
  io::Task<void> store_records(std::span<const Change> changes, Extent extent, Report report,
                               std::size_t per_commit = records_per_commit) {
    for (std::size_t at = 0; at < changes.size(); at += per_commit) {
      const auto some = changes.subspan(at, std::min(per_commit, changes.size() - at));
      const auto plan = [&](const catalog::Planning& planning) { return plan_records(planning, some, extent); };
      const Result<bool> stored = co_await writer_.submit(some, plan);
      if (!stored && some.size() > 1) {
        co_await store_records(some, extent, report, 1);
      } else {
        for (const Change& change : some) report(change, stored ? Result<void>() : stored.error());
      }
    }
  }

  const Ports& ports_;
  const Writer& writer_;
  Backlog& backlog_;
  Additions additions_;
  Removals removals_;
  catalog::RunningPushes transfers_{ports_.catalog};
  std::set<std::string> busy_;
};

// Fetches the changes of one term's primary in rounds.
class Follower {
 public:
  Follower(Writer writer, Link primary, const Pairing& pairing)
      : writer_(std::move(writer)),
        primary_{std::move(primary), writer_.term.id, pairing.progress.received},
        is_joining_(pairing.self.role == Role::joining) {}

  io::Task<void> run(Links& links, jobs::Round& job) {
    io::TaskScope lanes((co_await io::current_context()).executor());
    // Also stop if the credential changes: the site has then joined again, and must restart with an empty Progress.
    while (ports_.catalog.read(std::bind_front(&Writer::check_follows, &writer_)) &&
           links.to(writer_.term.primary).value_or(Link()).sends == primary_.link.sends) {
      const Result<io::Duration> pause = co_await run_round(lanes);
      if (!pause && pause.error().code == ErrorCode::cancelled) break;
      const std::string error = pause ? backlog_.error() : pause.error().message;
      if (!error.empty() && error_.empty())
        ports_.log.warn("failed to follow the primary site", {{"peer", writer_.term.primary}, {"error", error}});
      job.report(error);
      // An error of this commit is ignored, because the growing age of the copy also reveals the problem.
      if (std::exchange(error_, error) != error || !pause) static_cast<void>(co_await store_progress());
      if (!co_await io::sleep_for(pause.value_or(idle_round_interval))) break;
    }
    co_await lanes.close();
  }

 private:
  // Returns the pause before the next round.
  io::Task<Result<io::Duration>> run_round(io::TaskScope& lanes) {
    if (backlog_changed_) HANSA_CO_RETURN_IF_ERROR(co_await store_progress());
    for (const io::BootTime began = ports_.clock.boot(); scan_ && ports_.clock.boot() - began < max_scan_time;) {
      HANSA_CO_TRY(auto items, co_await scan_->next(primary_));
      receive(std::move(items));
      if (scan_->done()) scan_.reset();
    }
    const std::int64_t asked_ms = ports_.now_ms();
    HANSA_CO_TRY(Page page, co_await primary_.ask("changes", {.cursor = cursor_}));
    cursor_ = page.cursor;
    if (page.needs_scan || (backlog_.needs_scan() && !scan_)) {
      backlog_.clear();
      scan_.emplace();
      backlog_changed_ = true;
    }
    receive(std::move(page.items));
    const bool is_complete = page.is_complete && !scan_;
    if (is_complete) backlog_.reach({writer_.term.id, cursor_.revision, asked_ms, page.switch_id});

    HANSA_CO_RETURN_IF_ERROR(co_await store_progress());
    HANSA_CO_RETURN_IF_ERROR(co_await applier_.revoke());
    if (!is_complete) co_return io::Duration(std::chrono::milliseconds(1));
    if (is_joining_) HANSA_CO_RETURN_IF_ERROR(co_await open_to_clients());
    const Result<void> kept = co_await applier_.keep_arrived_parts();
    applier_.start_lanes(lanes);
    if (!kept) co_return kept.error();
    co_return backlog_.size() > 0 && error_.empty() ? busy_round_interval : idle_round_interval;
  }

  void receive(std::vector<Item> items) {
    backlog_changed_ = backlog_changed_ || !items.empty();
    for (Item& item : items) backlog_.add(std::move(item));
  }

  // Commits the number of the primary's answer before its changes. That also aborts pending commits of older values.
  io::Task<Result<void>> store_progress() {
    const Checkpoint copied = backlog_.copied();
    const auto plan = [&, received = *primary_.received,
                       pending = backlog_.size()](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(const auto stored, catalog::find_or_default<Progress>(planning.view, progress_key));
      Progress progress = stored.record;
      progress.received = received;
      progress.pending = pending;
      progress.error = error_;
      // A scan invalidates the copied revision, because the primary's revision numbers may have restarted.
      if (scan_) progress.copied.revision = 0;
      if (copied.number != 0) progress.copied = copied.point;
      Progress former = stored.record;
      if (std::abs(progress.copied.time_ms - former.copied.time_ms) < io::milliseconds_in(copy_time_precision))
        former.copied.time_ms = progress.copied.time_ms;
      if (!backlog_changed_ && json_of(progress) == json_of(former)) return catalog::Plan{};
      meta::Commit commit = catalog::empty_commit(planning);
      catalog::put_record(commit, std::string(progress_key), progress);
      return catalog::plan_of(std::move(commit));
    };
    HANSA_CO_TRY(const bool changed, co_await writer_.submit({}, plan));
    if (changed) HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
    backlog_changed_ = false;
    co_return {};
  }

  io::Task<Result<void>> open_to_clients() {
    const auto open = [this](Pairing& own) {
      if (own.self.role == Role::joining && own.self.term.id == writer_.term.id) own.self.role = Role::standby;
      return Result<void>();
    };
    HANSA_CO_RETURN_IF_ERROR(co_await change_pairing(ports_.catalog, open));
    is_joining_ = false;
    co_return {};
  }

  const Writer writer_;
  const Ports& ports_ = writer_.ports;
  Source primary_;
  Backlog backlog_;
  Applier applier_{writer_, primary_, backlog_};
  // The initial empty cursor matches no commit, so the primary's first answer requests a scan.
  jobs::FeedCursor cursor_;
  std::optional<Scan> scan_;
  bool is_joining_;
  bool backlog_changed_ = false;  // Since the last store_progress().
  std::string error_;
};

// Fences this standby if it has images or revocations that a forcibly promoted primary never received, because
// replication would undo them. Otherwise adopts the primary's timeline. If the standby was behind the new primary, a
// missing right counts as a grant that has not arrived, and not as a revocation.
io::Task<Result<void>> enter_timeline(const Ports& ports, const Pairing& before, Link primary) {
  const CopyPoint& base = before.self.term.base;
  const Progress& progress = before.progress;
  const bool was_copying = progress.pending > 0 || progress.copied.revision == 0;  // A scan resets the revision.
  const bool may_be_ahead =
      was_copying || progress.copied.term != base.term || progress.copied.revision > base.revision;
  bool has_unsent = false;
  const auto note = [&](const Difference& one) {
    has_unsent = has_unsent || one.unsent == unsent_image || (may_be_ahead && one.unsent == unsent_revocation);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await compare_with(before, {std::move(primary), before.self.term.id}, nullptr, note));
  if (has_unsent)
    ports.log.warn("found images or revocations that the new primary site lacks; fencing this site",
                   {{"peer", before.self.term.primary}});
  co_return co_await change_pairing(ports.catalog, [&](Pairing& own) -> Result<void> {
    if (own.self.operation != before.self.operation) return {};
    if (!has_unsent) {
      adopt_timeline(own);
    } else {
      own.self.role = Role::fenced;
    }
    return {};
  });
}

}  // namespace

io::Task<Result<void>> follow_primary(const Ports& ports, Links& links, jobs::Round& round) {
  round.resign_at_end();
  HANSA_CO_TRY(const auto leadership, co_await round.lead());
  if (!leadership) co_return {};
  HANSA_CO_TRY(const auto pairing,
               co_await ports.catalog.read(catalog::Freshness::current, io::Pool::metadata, read_pairing));
  if (!pairing || !pairing->self.follows()) co_return {};
  const Term& term = pairing->self.term;
  HANSA_CO_TRY(Link primary, links.to(term.primary));
  if (pairing->self.timeline != term.timeline) co_return co_await enter_timeline(ports, *pairing, std::move(primary));
  Follower follower({ports, term, *leadership}, std::move(primary), *pairing);
  co_await follower.run(links, round);
  co_return {};
}

}  // namespace hansa::sites
