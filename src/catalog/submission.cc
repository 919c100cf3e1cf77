#include "catalog/submission.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "catalog/node_turns.h"
#include "catalog/plan/plan_history.h"
#include "catalog/plan/shared_commit.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t operation_id_bytes = 12;

Error too_many_changes() {
  return make_error(ErrorCode::unavailable, "too many concurrent changes to the same records; try again later");
}

bool ended_as(const CommitShare& share, meta::CommitStatus status) {
  return share.outcome && share.outcome->status == status;
}

// The whole line fails with its leader in an outage. Otherwise each next leader would wait for the store again.
bool shows_store_outage(const Error& error) {
  return error.code == ErrorCode::unavailable || error.code == ErrorCode::timeout;
}

// Returns the error for the rest of the line if a commit that `took` this long shows an outage. An outcome that is
// unknown before `settle_limit` comes from a store that answers.
std::optional<Error> outage_after(const CommitShare& share, io::Duration took, io::Duration settle_limit) {
  if (!share.outcome && shows_store_outage(share.outcome.error())) return share.outcome.error();
  if (!ended_as(share, meta::CommitStatus::unknown) || took < settle_limit) return std::nullopt;
  return make_error(ErrorCode::unavailable, "the metadata store does not confirm changes; try again later");
}

Error unconfirmed_commit() {
  return make_error(
      ErrorCode::ambiguous,
      "the metadata store did not confirm whether the change was applied; check the current state before retrying");
}

}  // namespace

// Main path: the life of a commit.
io::Task<Result<Submitted>> Submission::run() {
  while (conflicts_ < max_plan_attempts) {
    // Nodes that write the same records take turns.
    if (const io::Duration pause = pause_for_other_nodes(); pause > io::Duration::zero()) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause));
      continue;
    }

    // 1. Plan the change with plan_change(), and combine it with the changes that wait behind it on this node.
    HANSA_CO_TRY(Attempt attempt, co_await plan());

    // 2. Answer a refusal or an empty plan without a commit. A refusal is planned once more on a current view (H9).
    if (!attempt.plan || !attempt.plan->commit) {
      place_.leave();
      if (!attempt.plan && !barrier_passed_ && !mutant(Mutant::rejection_without_barrier)) {
        HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
        barrier_passed_ = true;
        continue;
      }
      HANSA_CO_RETURN_IF_ERROR(co_await catalog_.await_stable(change_.scope, attempt.own.planned_at));
      if (!attempt.plan) co_return std::move(attempt.plan).error();
      co_return Submitted{attempt.own.planned_at, false, attempt.own.operation};
    }

    // 3. Send the commit to the metadata store, or wait while an earlier change of the same records sends it.
    const bool only_prepares = attempt.plan->preparation.has_value();
    HANSA_CO_TRY(auto share, co_await queue_or_commit(std::move(attempt)));
    if (!share) continue;

    // 4. If a compare has failed, let the view catch up and start again.
    if (ended_as(*share, meta::CommitStatus::conflict)) {
      HANSA_CO_RETURN_IF_ERROR(co_await catch_up(share->planned_at));
      continue;
    }

    // 5. Wait until no node with a read lease can answer without the commit.
    auto submitted = co_await acknowledge(*std::move(share));
    if (!submitted || !only_prepares) co_return submitted;
  }
  co_return too_many_changes();
}

// If the view cannot be read, the planning that follows reports it.
io::Duration Submission::pause_for_other_nodes() {
  if (!place_.leads() || !catalog_.turns_->knows_any(contested_)) return {};
  const auto ask = [this](Snapshot& view) {
    return catalog_.turns_->pause(view, contested_, catalog_.clock_.monotonic());
  };
  return catalog_.read(ask).value_or(io::Duration::zero());
}

io::Task<Result<Submission::Attempt>> Submission::plan() {
  Attempt attempt;
  attempt.own.operation = operation_at(catalog_.random_.hex(operation_id_bytes), 0);
  const std::vector<const Change*> followers = place_.borrow();
  auto run_planners = [&] { return plan_on_view(followers, attempt); };
  Result<void> planned;
  if (change_.weight == Weight::heavy || !followers.empty()) {
    planned = co_await io::blocking(io::Pool::commit, std::move(run_planners));
  } else {
    planned = run_planners();
  }
  if (!planned) attempt.followers.clear();
  place_.give_back(attempt.followers);
  if (!planned) co_return std::move(planned).error();
  co_return std::move(attempt);
}

Result<Plan> Submission::plan_one(const Change& change, Planning planning, CommitShare& share) const {
  share.planned_at = planning.view.revision();
  HANSA_TRY(PlannedChange planned,
            plan_change(std::move(planning), change, {catalog_.site_guard_, history_, &catalog_.mode_}));
  share.entry = std::move(planned.history_entry);
  return std::move(planned.plan);
}

Result<void> Submission::plan_on_view(std::span<const Change* const> followers, Attempt& attempt) {
  HANSA_TRY(Snapshot view, catalog_.snapshot());
  const io::WallTime wall = catalog_.clock_.wall();
  attempt.plan = plan_one(change_, {view, attempt.own.operation, wall}, attempt.own);
  if (!attempt.plan || !attempt.plan->commit || !attempt.plan->queues) return {};
  contested_ = contested_keys(*attempt.plan->commit);
  if (followers.empty()) return {};
  SharedCommit shared(view);
  HANSA_TRY(const bool shares, shared.add(*attempt.plan, attempt.own.entry));
  if (!shares) return {};
  attempt.followers.resize(followers.size());
  for (std::size_t i = 0; i < followers.size(); ++i) {
    CommitShare share;
    share.operation = shared.next_operation();
    const Result<Plan> next = plan_one(*followers[i], {view, share.operation, wall}, share);
    // A refusal may rest on writes that never happen, so the operation keeps its place and is judged when it leads.
    if (!next || !next->commit) continue;
    HANSA_TRY(const bool added, shared.add(*next, share.entry));
    if (!added) break;
    attempt.followers[i] = std::move(share);
    attempt.plan->repeatable = false;
  }
  attempt.plan->commit = shared.commit();
  return {};
}

io::Task<Result<std::optional<CommitShare>>> Submission::queue_or_commit(Attempt attempt) {
  if (place_.leads()) {
    place_.claim(contested_keys(*attempt.plan->commit));
  } else if (attempt.plan->queues) {
    place_.enter(contested_);
    if (!place_.leads() || pause_for_other_nodes() > io::Duration::zero()) {
      attempt = {};  // A waiting operation need not keep its outdated plan in memory.
      if (place_.leads()) co_return std::optional<CommitShare>();
      co_return co_await follow();
    }
  }
  co_return std::optional(co_await commit(std::move(attempt)));
}

io::Task<Result<std::optional<CommitShare>>> Submission::follow() {
  has_waited_ = true;
  auto waited = co_await io::with_deadline(catalog_.stretched(max_queue_wait), place_.wait());
  if (!waited && waited.error().code == ErrorCode::timeout) co_return too_many_changes();
  if (waited && *waited && (*waited)->unsettled) {
    CommitShare& share = **waited;
    share.outcome = co_await catalog_.settle(*share.unsettled, share.planned_at, false);
  }
  co_return std::move(waited);
}

io::Task<CommitShare> Submission::commit(Attempt attempt) {
  const io::TaskContext& context = co_await io::current_context();
  CommitShare& own = attempt.own;
  const ReadLeases* const leases = catalog_.leases_;
  own.affects_readers = leases != nullptr && leases->affects_readers(*attempt.plan->commit);
  std::shared_ptr<const meta::Commit> sent;
  if (!attempt.followers.empty()) sent = std::make_shared<const meta::Commit>(*attempt.plan->commit);
  const io::MonotonicTime began = catalog_.clock_.monotonic();
  own.outcome = co_await catalog_.commit(*std::move(attempt.plan), own.planned_at);
  if (!place_.leads()) co_return std::move(own);

  const bool is_busy = has_waited_ || conflicts_ > 0 || place_.has_followers();
  if (is_busy && is_cluster() && ended_as(own, meta::CommitStatus::committed)) {
    const auto noted = catalog_.read([&](Snapshot& view) {
      return catalog_.turns_->note(view, contested_, own.outcome->revision, began, catalog_.clock_.monotonic(),
                                   catalog_.stretched(max_turn_length));
    });
    if (!noted) catalog_.log_.debug("failed to note this node's turn", {{"error", noted.error().message}});
  }
  // After any other error nothing was written and nothing may be, since the caller may now discard the uploaded bytes.
  const bool is_open =
      own.outcome ? ended_as(own, meta::CommitStatus::unknown) : own.outcome.error().code == ErrorCode::cancelled;
  if (ended_as(own, meta::CommitStatus::conflict)) attempt.followers.clear();
  for (std::optional<CommitShare>& share : attempt.followers) {
    if (!share) continue;
    share->outcome = own.outcome;
    share->affects_readers = own.affects_readers && !mutant(Mutant::follower_ignores_leases);
    if (is_open && context.cancelled()) share->unsettled = sent;
  }
  place_.hand_out(std::move(attempt.followers));
  const std::optional<Error> outage =
      outage_after(own, catalog_.clock_.monotonic() - began, catalog_.stretched(settle_within));
  if (outage && !context.cancelled()) place_.fail_followers(*outage);
  co_return std::move(own);
}

io::Task<Result<Submitted>> Submission::acknowledge(CommitShare share) {
  place_.leave();
  if (!share.outcome) co_return std::move(share.outcome).error();
  if (!ended_as(share, meta::CommitStatus::committed)) co_return unconfirmed_commit();
  if (share.entry && history_ != nullptr && history_->on_commit) history_->on_commit(*share.entry);
  ReadLeases* const leases = catalog_.leases_;
  if (share.affects_readers) {
    if (leases == nullptr) co_return unconfirmed_commit();  // The node is stopping.
    if (!co_await leases->await_commit(share.outcome->revision)) co_return unconfirmed_commit();
  }
  co_return Submitted{share.outcome->revision, true, std::move(share.operation)};
}

// The next commit compares again, so a view that shows the cause of the conflict is current enough. A commit log
// decides conflicts in the view. A leader that backed off would lose again to the node that has just won.
io::Task<Result<void>> Submission::catch_up(Revision planned_at) {
  const auto has_changed = [&](const std::string& key) {
    return catalog_.read(&Snapshot::mod_of, key).value_or(0) > planned_at;
  };
  if (conflicts_++ == 0 && is_cluster() && catalog_.revision().value_or(0) > planned_at) co_return {};
  if (place_.leads() && is_cluster() && std::ranges::any_of(contested_, has_changed)) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.backoff(conflicts_ - 1));
  const auto passed = co_await catalog_.barrier();
  if (!passed && place_.leads() && shows_store_outage(passed.error())) place_.fail_followers(passed.error());
  if (!passed) co_return passed.error();
  barrier_passed_ = true;
  co_return {};
}

}  // namespace hansa::catalog
