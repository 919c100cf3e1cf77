#include "store/meta/log/guard.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/problems.h"
#include "base/io/wait.h"

namespace hansa::meta::log {
namespace {

constexpr std::uint64_t probe_numbers = std::uint64_t{1} << 53;
constexpr std::size_t race_name_bytes = 8;
constexpr io::Duration max_wait_for_test = std::chrono::minutes(5);
constexpr io::Duration first_retest_delay = std::chrono::seconds(1);
// A node that has not written for a while, such as one that takes over from the preferred writer, checks first.
constexpr int intervals_until_overdue = 3;

}  // namespace

io::Task<Result<Finding>> Guard::test_at_start() {
  return test(Reason::start);
}

io::Task<Result<Finding>> Guard::test(Reason reason) {
  const std::uint64_t earlier = tests_begun_;
  HANSA_CO_TRY(const auto permit, co_await testing_.take(max_wait_for_test));
  if (last_test_ > earlier && reason != Reason::start) co_return last_result_;
  const std::uint64_t number = ++tests_begun_;
  const io::MonotonicTime began = ports_.clock.monotonic();
  auto finding = co_await run_probes(reason);
  if (!finding && finding.error().code == ErrorCode::cancelled) co_return finding;
  last_test_ = number;
  last_result_ = finding;
  if (!finding) co_return finding;
  checked_at_ = began;
  conclude(*finding);
  co_return finding;
}

// Some stores with versioning refuse a second create, but accept both of two that race.
io::Task<Result<Finding>> Guard::run_probes(Reason reason) {
  const ProbeOptions options{.pause = reason == Reason::routine ? key_write_interval : io::Duration(),
                             .request_limit = options_.timings.write_timeout,
                             .checks_privacy = reason == Reason::start};
  HANSA_CO_TRY(Finding finding, co_await probe_create(ports_.commit_log, ports_.random.below(probe_numbers), options));
  if (!finding.flaw.empty() || (!finding.versioned && !has_flaw())) co_return finding;
  HANSA_CO_TRY(Finding raced, co_await race(options));
  finding.flaw = std::move(raced.flaw);
  if (finding.removed) finding.removed = std::move(raced.removed);
  co_return finding;
}

io::Task<Result<Finding>> Guard::race(ProbeOptions options) {
  if (options_.race_prefix.empty()) return probe_races(ports_.commit_log, ports_.random.below(probe_numbers), options);
  return probe_races(ports_.bucket, options_.race_prefix + ports_.random.hex(race_name_bytes) + "-race-", options);
}

void Guard::conclude(const Finding& finding) {
  const bool had_flaw = has_flaw();
  verdict_ = finding;
  has_changed_ = false;
  if (!finding.removed && finding.removed.error().code != ErrorCode::cancelled) {
    ports_.log.warn("failed to remove a test item", {{"error", finding.removed.error().message}});
  }
  if (!has_flaw()) {
    has_passed_ = true;
    own_entry_ = 0;
    if (!had_flaw) return;
    problems::note_success(ports_.log, problems::named("conditions_ignored"));
    return health_.set_flaw("");
  }
  has_failed_ = true;
  if (options_.sole_writer) {
    return ports_.log.warn("writing to a store that is unsafe for several nodes", {{"error", explain_flaw(finding)}});
  }
  problems::note_failure(ports_.log, {.type = problems::named("conditions_ignored"),
                                      .text = "refuses writes, because " + explain_flaw(finding),
                                      .min_duration = {},
                                      .lifetime = std::chrono::years(1)});
  health_.set_flaw(explain_flaw(finding));
  if (!had_flaw) wakeup_.notify();
}

io::Task<void> Guard::run() {
  if (!options_.race_prefix.empty() && !has_flaw() && !trusts_versions()) {
    const auto raced = co_await race({.pause = key_write_interval});
    if (raced && !raced->flaw.empty()) conclude(*raced);
  }
  const io::Duration interval = options_.timings.test_interval;
  io::Backoff backoff(first_retest_delay, interval);
  io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled() && !health_.stopped()) {
    if (has_flaw()) {
      if (!co_await io::sleep_for(backoff.next())) break;
      const auto tested = co_await test(Reason::routine);
      static_cast<void>(tested.has_value());  // Without a verdict, the flaw stands.
      continue;
    }
    backoff.reset();
    if (!co_await wakeup_.wait(interval)) break;
    if (has_written_ && !has_flaw()) co_await spot_check();
  }
}

// A trim point never changes and is never deleted, so writing it again does no harm. A sound store refuses that write,
// and the check then leaves neither an item nor a version.
io::Task<Result<bool>> Guard::accepts_existing_item() {
  const ItemName name{Series::trim, trim_point_()};
  if (name.number == 0) co_return false;
  HANSA_CO_TRY(auto stored, co_await ports_.commit_log.get(name));
  if (!stored) co_return false;
  const auto created = co_await ports_.commit_log.create(name, io::share_bytes(*std::move(stored)));
  co_return created.has_value();
}

io::Task<void> Guard::spot_check() {
  checked_at_ = ports_.clock.monotonic();
  has_written_ = false;
  const auto accepted = co_await io::with_deadline(options_.timings.read_timeout, accepts_existing_item());
  if (!accepted.value_or(false)) co_return;
  has_changed_ = true;
  const auto tested = co_await test(Reason::change);
  static_cast<void>(tested.has_value());  // Without a verdict, the next create repeats the test.
}

io::Task<Result<void>> Guard::admit_create() {
  if (options_.sole_writer) co_return {};
  const io::Duration age = ports_.clock.monotonic() - checked_at_;
  if (!has_flaw() && age >= intervals_until_overdue * options_.timings.test_interval) co_await spot_check();
  if (!has_flaw() && has_changed_) HANSA_CO_RETURN_IF_ERROR(co_await test(Reason::change));
  if (has_flaw()) co_return make_error(ErrorCode::unavailable, explain_flaw(*verdict_));
  has_written_ = true;
  co_return {};
}

io::Task<Result<void>> Guard::confirm_create(ItemName name, bool versioned) {
  if (options_.sole_writer) co_return {};
  const auto is_as_tested = [&] { return verdict_ && verdict_->versioned == versioned && !has_flaw(); };
  if (is_as_tested()) co_return {};
  has_changed_ = true;
  if (name.series == Series::entry) own_entry_ = name.number;
  HANSA_CO_RETURN_IF_ERROR(co_await test(Reason::change));
  if (is_as_tested()) co_return {};
  if (has_flaw()) co_return make_error(ErrorCode::unavailable, explain_flaw(*verdict_));
  co_return make_error(ErrorCode::unavailable, "the versioning of " + ports_.commit_log.location() + " is changing");
}

bool Guard::is_unapplied(std::uint64_t entry) const {
  return !health_.summary().loading && entry > health_.status().entry;
}

// Fails if the entry may have replaced an acknowledged one, and nothing else would show that.
io::Task<Result<void>> Guard::check_without_original(std::uint64_t number) {
  // A restore is the operator's way out, and a node that has applied the original reports a fork.
  if (options_.sole_writer || (!health_.summary().loading && !is_unapplied(number))) co_return {};
  CommitLog& log = ports_.commit_log;
  const io::Duration limit = options_.timings.read_timeout;
  // The next entry has the hash of the original.
  HANSA_CO_TRY(const auto next, co_await io::with_deadline(limit, log.get({Series::entry, number + 1})));
  // Two versions in a row were written while the store kept the condition, before its versioning was suspended.
  HANSA_CO_TRY(const auto previous, co_await io::with_deadline(limit, log.get_versioned({Series::entry, number - 1})));
  if ((next || previous.versioned) && !has_failed_) co_return {};
  co_return make_error(ErrorCode::unavailable,
                       "an entry of " + log.location() +
                           " may have replaced an acknowledged one when versioning was switched on, and the store "
                           "refuses to show the earlier version; grant this node s3:GetObjectVersion");
}

io::Task<Result<std::optional<std::string>>> Guard::confirm_entry(std::uint64_t number, VersionedItem item) {
  const auto is_certain = [&] { return !item.value || (!item.versioned && number != own_entry_) || trusts_versions(); };
  if (is_certain()) co_return std::move(item.value);
  CommitLog& log = ports_.commit_log;
  const ItemName name{Series::entry, number};
  const io::Duration limit = options_.timings.read_timeout;
  if (!verdict_) {  // The view loads during the test of the start.
    HANSA_CO_TRY(const auto permit, co_await testing_.take(max_wait_for_test));
  }
  if (!verdict_ || has_changed_ || (is_unapplied(number) && number > tested_entry_)) {
    HANSA_CO_RETURN_IF_ERROR(co_await test(Reason::change));
    tested_entry_ = std::max(tested_entry_, number);
    HANSA_CO_TRY(item, co_await io::with_deadline(limit, log.get_versioned(name)));
  }
  if (is_certain()) co_return std::move(item.value);
  if (item.versioned) {
    auto recovered = co_await io::with_deadline(limit, log.recover(name, *item.value));
    if (!recovered && recovered.error().code == ErrorCode::denied) {
      HANSA_CO_RETURN_IF_ERROR(co_await check_without_original(number));
      recovered = std::nullopt;
    }
    HANSA_CO_TRY(auto original, std::move(recovered));
    if (original && original != item.value) {
      ports_.log.warn("recovered an entry of the commit log that the store had replaced", {{"path", to_string(name)}});
    }
    if (original) co_return original;
  }
  // No node has acknowledged the last entry, and another may still replace it. A node that starts cannot know that.
  if (!has_flaw() || !has_passed_ || options_.sole_writer || !is_unapplied(number)) co_return std::move(item.value);
  HANSA_CO_TRY(const auto next, co_await io::with_deadline(limit, log.get({Series::entry, number + 1})));
  if (!next) item.value.reset();
  co_return std::move(item.value);
}

}  // namespace hansa::meta::log
