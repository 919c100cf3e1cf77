#include "extensions/push_mirror/transfer/worker.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/every.h"
#include "base/io/scope.h"
#include "base/io/wakeup.h"
#include "catalog/jobs/parallel.h"
#include "catalog/jobs/runner.h"
#include "extensions/push_mirror/transfer/copier.h"
#include "extensions/push_mirror/transfer/loss_finder.h"
#include "extensions/push_mirror/transfer/schedule.h"
#include "extensions/sites/pairing/pairing.h"

namespace hansa::push_mirror {
namespace {

// The interval of elections, retries, deletes and requested checks. A new push wakes the worker at once.
constexpr io::Duration worker_tick = std::chrono::milliseconds(250);
constexpr io::Duration max_probe_delay = std::chrono::seconds(5);
constexpr io::Duration pause_after_failed_step = std::chrono::seconds(5);
constexpr io::Duration preparation_interval = std::chrono::seconds(5);
constexpr io::Duration time_to_answer = std::chrono::seconds(5);
constexpr io::Duration max_wait_for_turn = std::chrono::seconds(30);  // Then a tag overtakes the earlier ones.
constexpr std::size_t parallel_checks = 8;

bool is_removal(const Backlog::Entry& entry) {
  return entry.pushed == 0 && entry.state != State::held && entry.state > State::kept;
}

Job job_of(const ItemId& id, const Backlog::Entry& entry) {
  return {id.repository, is_removal(entry) ? std::nullopt : std::optional(id.reference)};
}

bool needs_another_attempt(State state) {
  return state == State::pending || state == State::deleting || state == State::failed || state == State::conflict ||
         state == State::obsolete;
}

// Returns text that changes whenever the rule sends other tags, or sends them to another place.
std::string mapping_of(const RuleSettings& settings) {
  std::string text = settings.connection.urls.front();
  for (const mirror::ContentSettings& entry : settings.content) {
    text += fmt::format("\n{} {} {} {} {} {}", entry.prefix, entry.destination, entry.strip_prefix,
                        entry.tag_regex.value_or(""), entry.tag_exclude_regex.value_or(""),
                        entry.semver ? int{*entry.semver} : -1);
  }
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text)).text();
}

// For a former standby. Returns false if it was promoted by force, or has left its group.
Result<bool> came_by_planned_switch(catalog::Snapshot& view) {
  HANSA_TRY(const auto pairing, sites::read_pairing(view));
  return pairing && pairing->self.term.id != pairing->self.term.timeline;
}

// The work of one node during one leadership and one epoch.
class WorkerTerm {
 public:
  WorkerTerm(const Rule& rule, Backlog& backlog, Counters& counters, catalog::TaskLeadership leadership,
             io::Executor& executor)
      : rule_(rule),
        backlog_(backlog),
        writer_(rule, std::move(leadership)),
        outcomes_(rule, writer_, counters),
        remover_(rule, writer_, outcomes_),
        copier_(rule, writer_, outcomes_, remover_, counters, std::bind_front(&WorkerTerm::await_turn, this)),
        schedule_(rule.settings.concurrency),
        scope_(executor) {}

  void start() {
    backlog_.listen(std::bind_front(&WorkerTerm::notice, this));
    scope_.spawn("start jobs", dispatch());
    const auto repeat = [this](io::Task<Result<void>> (WorkerTerm::*step)(), std::string_view message) {
      const io::OnFailure on_failure{rule_.ports.log, LogLevel::warn, message, pause_after_failed_step};
      scope_.spawn("maintain a push mirror", io::every(worker_tick, std::bind_front(step, this), on_failure));
    };
    repeat(&WorkerTerm::update_rule_record, "failed to update the record of a push mirror");
    repeat(&WorkerTerm::record_expiries, "failed to record what retention leaves at a push mirror");
    repeat(&WorkerTerm::retry_if_requested, "failed to retry the items of a push mirror");
    repeat(&WorkerTerm::check_if_due, "failed to check a push mirror");
  }

  io::Task<void> stop() {
    backlog_.listen(nullptr);
    return scope_.close();
  }

 private:
  void notice(const ItemId& id, const Backlog::Entry& entry, bool is_fresh) {
    has_new_deletes_ = has_new_deletes_ || entry.state == State::held;
    has_expiries_ = has_expiries_ || entry.state == State::expired;
    if (entry.state == State::skipped || entry.state == State::expired) return;
    schedule_.add(job_of(id, entry), is_fresh, entry.order);
    wakeup_.notify();
  }

  // Does nothing unless the epoch has begun with a promotion of this site. It needs no answer of the target.
  io::Task<Result<void>> inherit_items() {
    HANSA_CO_TRY(const auto epoch, read_rule_record(rule_));
    HANSA_CO_TRY(
        const catalog::Revision role_change,
        rule_.ports.catalog.read(&catalog::Snapshot::mod_of, std::string(catalog::key_name::push_mirror_role_change)));
    if (role_change != epoch.create || epoch.record.inherited_epoch == epoch.create) co_return {};
    HANSA_CO_TRY(const bool was_planned, rule_.ports.catalog.read(came_by_planned_switch));
    const auto inherit = rule_.settings.deletes && !was_planned ? inherit_item_in_doubt : inherit_item;
    HANSA_CO_RETURN_IF_ERROR(co_await backlog_.catch_up());
    const auto ids = backlog_.find([](const ItemId&, const auto& entry) { return entry.state == State::pending; });
    HANSA_CO_RETURN_IF_ERROR(co_await edit_items(rule_, ids, inherit));
    const auto finish = [&](RuleRecord& record) { record.inherited_epoch = role_change; };
    HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(rule_, finish));
    co_return {};
  }

  io::Task<void> dispatch() {
    const io::OnFailure on_failure{rule_.ports.log, LogLevel::warn, "failed to take over the items of a push mirror"};
    for (Result<void> inherited; !(inherited = co_await inherit_items());) {
      on_failure.report(inherited);
      if (!co_await io::sleep_for(pause_after_failed_step)) co_return;
    }
    static_cast<void>(co_await outcomes_.probe());  // It also opens a connection and learns how to log in.
    has_probed_ = true;
    static_cast<void>(co_await backlog_.catch_up());  // A scan finds the oldest push anywhere among the names.
    do {
      for (io::Backoff delays(worker_tick, max_probe_delay); !outcomes_.outage().empty();) {
        if (!co_await io::sleep_for(delays.next())) co_return;
        if (co_await outcomes_.probe()) schedule_.retry_all();
      }
      while (auto job = schedule_.start(rule_.ports.clock.monotonic())) scope_.spawn("replicate", run(*std::move(job)));
    } while (co_await wakeup_.wait(worker_tick));
  }

  // The layers of a backlog are sent in parallel, but its tags arrive in order, which the target's retention relies on.
  // That costs a round trip for each tag, and is not needed if the target knows the times of the pushes.
  io::Task<Result<void>> await_turn(ItemId id) {
    const Job job{id.repository, id.reference};
    io::Condition::Ready is_next = [&] { return rule_.target->keeps_push_times() || !schedule_.would_overtake(job); };
    HANSA_CO_RETURN_IF_ERROR(co_await progress_.wait(std::move(is_next), max_wait_for_turn));
    co_return {};
  }

  io::Task<void> run(Job job) {
    std::vector<ItemId> ids;
    if (job.reference) {
      ids.push_back({job.repository, *job.reference});
    } else {
      ids = backlog_.find_in(job.repository, is_removal);
    }
    auto work = job.reference ? copier_.copy(ids.front(), false) : remover_.remove(ids);
    bool complete = (co_await std::move(work)).has_value();
    for (const ItemId& id : ids) {
      const auto state = backlog_.reread(id);
      complete = complete && state && !needs_another_attempt(*state);
    }
    schedule_.finish(job, complete, rule_.ports.clock.monotonic());
    announce_progress();
  }

  void announce_progress() {
    wakeup_.notify();
    const MutexLock lock(mutex_);
    progress_.notify();
  }

  io::Task<Result<void>> update_rule_record() {
    HANSA_CO_TRY(const auto stored, read_rule_record(rule_));
    if (has_probed_ && stored.record.error != outcomes_.outage()) {
      HANSA_CO_RETURN_IF_ERROR(
          co_await edit_rule(rule_, [error = outcomes_.outage()](RuleRecord& record) { record.error = error; }));
    }
    const bool was_holding = std::exchange(holds_deletes_, stored.record.holds_deletes);
    if (stored.record.holds_deletes ? !backlog_.find(is_held, 1).empty() : !has_new_deletes_ && !was_holding) {
      co_return {};
    }
    has_new_deletes_ = false;
    const auto decided = co_await decide_on_deletes();
    has_new_deletes_ = has_new_deletes_ || !decided;
    co_return decided;
  }

  // Records which expired tags the target keeps. This also runs while the target is unreachable, because the catalog
  // knows only for a limited time that retention removed a tag.
  io::Task<Result<void>> record_expiries() {
    if (!std::exchange(has_expiries_, false)) co_return {};
    const auto ids = backlog_.find([](const ItemId&, const auto& entry) { return entry.state == State::expired; });
    const auto edited = co_await edit_items(rule_, ids, keep_expired);
    if (edited) co_return {};
    has_expiries_ = true;
    co_return edited.error();
  }

  io::Task<Result<void>> decide_on_deletes() {
    HANSA_CO_RETURN_IF_ERROR(co_await backlog_.catch_up());
    const std::vector<ItemId> ids = backlog_.find(is_held);
    const Deletes deletes{ids.size(), backlog_.summary()->local_items, rule_.settings.max_deletes};
    const auto admit = [&](RuleRecord& record) { admit_deletes(record, deletes, rule_.now_ms()); };
    HANSA_CO_TRY(const RuleRecord record, co_await edit_rule(rule_, admit));
    if (record.holds_deletes) {
      rule_.ports.log.warn("held back the deletes of a push mirror until they are confirmed",
                           {{"mirror", rule_.settings.name}, {"count", ids.size()}});
    } else {
      HANSA_CO_RETURN_IF_ERROR(co_await edit_items(rule_, ids, allow_deletion));
    }
    co_return {};
  }

  // A requested check includes another attempt at each item that has failed or has a conflict. These attempts do not
  // wait for a comparison that is already running.
  io::Task<Result<void>> retry_if_requested() {
    HANSA_CO_TRY(const auto stored, read_rule_record(rule_));
    if (stored.record.checks_requested <= std::max(stored.record.checks_done, retried_checks_)) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await backlog_.catch_up());
    schedule_.retry_all();
    for (const auto& [id, entry] : backlog_.problems()) schedule_.retry(job_of(id, entry), entry.order);
    retried_checks_ = stored.record.checks_requested;
    announce_progress();
    co_return {};
  }

  io::Task<Result<void>> check_if_due() {
    HANSA_CO_TRY(const auto stored, read_rule_record(rule_));
    const std::int64_t began_ms = rule_.now_ms();
    const std::int64_t age_ms = began_ms - std::max(stored.record.checked_ms, stored.record.started_ms);
    const std::uint64_t requested = stored.record.checks_requested;
    const bool is_due =
        requested > stored.record.checks_done || age_ms >= io::milliseconds_in(rule_.settings.check_interval);
    if (!is_due || !outcomes_.outage().empty()) co_return {};
    if (!co_await outcomes_.probe()) co_return {};
    HANSA_CO_TRY(const auto repositories, co_await list_repositories(rule_));
    for (const oci::RepositoryName& repository : repositories) {
      HANSA_CO_TRY(const auto ids, co_await list_items(rule_, repository));
      LossFinder losses(rule_);
      HANSA_CO_RETURN_IF_ERROR(
          co_await read_items(rule_, ids, std::bind_front(&WorkerTerm::check_page, this, std::ref(losses))));
    }
    if (requested > stored.record.checks_done) {
      // The caller reads the status as soon as the check is done, and must not see the failures from before it.
      io::Condition::Ready has_retried = [&] { return retried_checks_ >= requested && !schedule_.is_retrying(); };
      HANSA_CO_RETURN_IF_ERROR(co_await progress_.wait(std::move(has_retried)));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(rule_, [&](RuleRecord& record) {
      record.checked_ms = began_ms;
      record.checks_done = requested;
    }));
    HANSA_CO_RETURN_IF_ERROR(co_await rule_.ports.catalog.barrier());  // The next look must show that it is done.
    co_return {};
  }

  io::Task<Result<void>> check_page(LossFinder& losses, std::vector<Item> items) {
    co_return co_await jobs::run_parallel(items.size(), parallel_checks,
                                          [&](std::size_t i) { return check(items[i], losses); });
  }

  // Makes the item pending if the target lacks a part of it.
  io::Task<Result<void>> check_parts(const Item& item, LossFinder& losses) {
    const auto lost = co_await losses.find_lost_part(item);
    if (!lost) {
      if (!co_await outcomes_.probe()) co_return lost.error();
    }
    const std::vector<ItemId> ids{item.id};
    // After an error, the copy meets it too and records it.
    if (!lost || *lost) HANSA_CO_RETURN_IF_ERROR(co_await edit_items(rule_, ids, complete_again));
    co_return {};
  }

  // Compares one item with the target. Only a difference goes to the copier, which costs a barrier.
  io::Task<Result<void>> check(const Item& item, LossFinder& losses) {
    if (item.state != State::kept && (item.state != State::replicated || !item.has_tag_above)) co_return {};
    const auto at_target = co_await value_at_target(rule_, item);
    if (at_target && item.local && *at_target == item.value()) co_return co_await check_parts(item, losses);
    if (at_target && !item.local && *at_target) co_return {};
    auto copied = co_await copier_.copy(item.id, true);
    if (!copied) copied = co_await copier_.copy(item.id, true);  // A first failure is not recorded.
    HANSA_CO_TRY(const State state, backlog_.reread(item.id));
    co_return state == State::replicated ? copied : Result<void>{};  // Otherwise the backlog has the problem.
  }

  const Rule& rule_;
  Backlog& backlog_;
  const ItemWriter writer_;
  Outcomes outcomes_;
  Remover remover_;
  Copier copier_;
  Schedule schedule_;
  io::Wakeup wakeup_;
  Mutex mutex_;
  io::Condition progress_{mutex_, "other jobs of a push mirror"};
  bool has_probed_ = false;
  bool has_new_deletes_ = false;
  bool has_expiries_ = false;
  bool holds_deletes_ = false;        // The value that the rule's record had at the last look.
  std::uint64_t retried_checks_ = 0;  // The last value of `checks_requested` for which retries were scheduled.
  io::TaskScope scope_;
};

// Ends the leadership of a node that answers neither heartbeats nor a challenge in the rule's record. On a bucket, its
// lease would last another 90 s. The challenge protects a leader that is only cut off from this node.
io::Task<Result<void>> watch_leader(const Rule& rule) {
  const std::string key = catalog::keys::task(task_of(rule.settings.name));
  HANSA_CO_TRY(const auto task, rule.ports.catalog.read(&catalog::Snapshot::get, key));
  if (!task) co_return {};
  catalog::TaskLeadership leadership{key, task->create};
  HANSA_CO_TRY(const auto stored, read_rule_record(rule));
  const std::string& node = stored.record.node;
  if (!rule.ports.peers || node == rule.ports.node || std::ranges::count(rule.ports.peers(), node) > 0) {
    co_return {};
  }
  HANSA_CO_TRY(const RuleRecord asked, co_await edit_rule(rule, [](RuleRecord& record) { ++record.challenges; }));
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time_to_answer));
  co_return co_await end_silent_leadership(rule, std::move(leadership), asked.challenges);
}

io::Task<Result<catalog::Revision>> newest_revision(const Rule& rule) {
  HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.barrier());
  co_return rule.ports.catalog.read(&catalog::Snapshot::mod_of, meta::head_key);
}

// Returns when another node leads, or when the leadership or the epoch has ended.
io::Task<Result<void>> lead_rule(const Rule& rule, Backlog& backlog, Counters& counters, jobs::Round& round) {
  round.resign_at_end();
  HANSA_CO_TRY(const auto leadership, co_await round.lead_unless_slow());
  if (!leadership) co_return co_await watch_leader(rule);
  HANSA_CO_TRY(const catalog::Revision newest, co_await newest_revision(rule));
  const auto sign = [&rule, newest, mapping = mapping_of(rule.settings)](RuleRecord& record) {
    // Earlier pushes were not meant for the new place, and must overwrite nothing there.
    if (!record.mapping.empty() && record.mapping != mapping) record.remapped_at = newest;
    record.mapping = mapping;
    record.node = rule.ports.node;
    record.answered_challenges = record.challenges;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(rule, sign));
  HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.barrier());
  HANSA_CO_TRY(const auto epoch, read_rule_record(rule));
  rule.ports.log.info("began to work on a push mirror", {{"mirror", rule.settings.name}});
  WorkerTerm term(rule, backlog, counters, *leadership, (co_await io::current_context()).executor());
  term.start();
  while (epoch.create != 0) {
    if (!co_await io::sleep_for(worker_tick)) break;
    const auto held = co_await round.lead_unless_slow();
    const auto record = read_rule_record(rule);
    if (!held || !*held || (*held)->create != leadership->create || !record || record->create != epoch.create) break;
    round.report(record->record.error);
    if (record->record.answered_challenges != record->record.challenges) {
      if (!co_await edit_rule(rule, sign)) break;
    }
  }
  co_await term.stop();
  co_return {};
}

}  // namespace

io::Task<void> work_on_rule(const Rule& rule, Backlog& backlog, Counters& counters) {
  return jobs::run(rule.ports.catalog, rule.ports.log,
                   {.job = jobs::named("push-mirror"),
                    .instance = rule.settings.name,
                    .period = worker_tick,
                    .first = jobs::at_once,
                    .after_failure = pause_after_failed_step,
                    .failure = "failed to begin the work on a push mirror"},
                   [&](jobs::Round& round) { return lead_rule(rule, backlog, counters, round); });
}

io::Task<void> prepare_for_promotion(const Rule& rule) {
  const auto create_record = [&rule](jobs::Round&) -> io::Task<Result<void>> {
    HANSA_CO_TRY(const auto stored, read_rule_record(rule));
    if (stored.mod == 0) HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(rule, [](RuleRecord&) {}));
    co_return {};
  };
  return jobs::run(rule.ports.catalog, rule.ports.log,
                   {.job = jobs::named("prepare-push-mirror"),
                    .instance = rule.settings.name,
                    .period = preparation_interval,
                    .first = jobs::at_once,
                    .failure = "failed to create the record of a push mirror"},
                   create_record);
}

std::string pause_reason(const catalog::Mode& mode) {
  if (jobs::named("push-mirror").modes.contains(mode)) return {};
  if (mode.role == catalog::SiteRole::unconfirmed) {
    return "no standby has answered since this node started, so another site may be the primary; if none was promoted, "
           "run `hansa sites promote` here";
  }
  return fmt::format("only the primary site sends, and the role of this site is {}", to_string(mode.role));
}

}  // namespace hansa::push_mirror
