#include "meta/log/reader.h"

#include <utility>

namespace hansa::meta::log {
namespace {

constexpr std::size_t max_run_entries = 48;  // No further read starts after this many entries until they are applied.
constexpr int expiry_checks_per_deadline = 10;

}  // namespace

void Reader::start(io::TaskScope& scope) {
  scope.spawn("read the log", round_loop());
  scope.spawn("verify the log", verify_loop());
  scope.spawn("expire barriers", expire_loop());
}

io::Task<void> Reader::round_loop() {
  io::TaskContext& context = co_await io::current_context();
  Backoff backoff(timings_.retry_interval);
  while (!context.cancelled() && !health_.stopped()) {
    const BarrierQueue::Ticket last = waiting_.newest();
    const io::BootTime began = ports_.clock.boot();
    const io::MonotonicTime began_monotonic = ports_.clock.monotonic();
    round_began_.notify();
    auto done = co_await catch_up();
    if (context.cancelled()) break;
    if (!done && done.error().code == ErrorCode::unsupported) done = health_.stop(std::move(done).error());
    if (health_.stopped()) break;
    if (done) {
      backoff.reset();
      health_.succeeded(Health::Access::read);
      health_.update([began](StoreHealth& health, LogStatus&) {
        health.passed_once = true;
        health.last_barrier = began;
        ++health.barrier_reads;
      });
      waiting_.answer(0, last, BarrierResult{.revision = view_.state().revision, .round = ++rounds_});
    } else {
      must_verify_ = true;  // The operator may be replacing the bucket or the table.
      health_.failed(Health::Access::read, began_monotonic, done.error());
      waiting_.answer(0, last, done.error());
    }
    waiting_.when_after(last, [this] { wake(); });
    co_await wakeup_.wait(done ? timings_.poll_interval : backoff.next());
    waiting_.cancel_wake();
  }
  waiting_.end(health_.stopped().value_or(stopping_error()));
}

io::Task<void> Reader::verify_loop() {
  while (!health_.stopped()) {
    const auto slept = co_await io::sleep_for(timings_.verify_interval);
    if (!slept) co_return;
    const auto verified = co_await verify();
    if (verified) continue;
    must_verify_ = true;
    wake();
  }
}

// A waiter whose deadline would pass before the next check expires at this one.
io::Task<void> Reader::expire_loop() {
  const io::Duration step = timings_.barrier_deadline / expiry_checks_per_deadline;
  while (true) {
    // Waiters that arrive during a long round do not begin another, so this wait has a limit.
    if (waiting_.size() == 0) co_await round_began_.wait(timings_.barrier_deadline - step);
    const auto slept = co_await io::sleep_for(step);
    if (!slept) co_return;
    const Error slow = make_error(ErrorCode::timeout, "reading " + ports_.commit_log.location() + " takes too long");
    waiting_.expire(ports_.clock.monotonic() + step, view_.ready() ? slow : view_loading_error());
  }
}

io::Task<Result<void>> Reader::catch_up() {
  while (true) {
    if (view_.ready()) expect(view_.entry());
    if (view_.needs_load() || view_.entry() < client_.trim_point().through) {
      HANSA_CO_CHECK(co_await load());
      must_verify_ = true;
    } else if (std::exchange(must_verify_, false)) {
      HANSA_CO_CHECK(co_await verify());
    } else {
      HANSA_CO_TRY(const bool at_end, co_await advance());
      if (at_end) break;
    }
  }
  if (view_.state().sealed) {
    co_return health_.stop(make_error(ErrorCode::corrupt,
                                      "a restore of the commit log has not finished; wait for it, "
                                      "or run `hansa cluster restore` again"));
  }
  expect(view_.entry());
  view_.set_ready();
  co_return Result<void>{};
}

// Returns true if the view shows every entry before a slot that was empty during this call.
io::Task<Result<bool>> Reader::advance() {
  const std::uint64_t first = view_.entry() + 1;
  const std::uint64_t expected = std::max(expected_, client_.trim_point().checkpoint.entry);
  HANSA_CO_TRY(Run run, co_await read_run(first));
  HANSA_CO_CHECK(co_await client_.check_trim_point());
  if (first <= client_.trim_point().through) co_return false;
  const std::uint64_t next = first + run.items.size();
  if (run.reached_end && next <= expected) {
    co_return health_.stop_went_back("entry " + std::to_string(next) + " is missing, although entry " +
                                     std::to_string(expected) + " has existed");
  }
  std::vector<Entry> entries;
  for (std::string& item : run.items) {
    HANSA_CO_TRY(Entry entry, client_.parse_entry(first + entries.size(), std::move(item)));
    entries.push_back(std::move(entry));
  }
  auto applied = co_await view_.apply(std::move(entries));
  if (!applied && applied.error().code == ErrorCode::conflict)
    co_return health_.stop_went_back(applied.error().message);
  HANSA_CO_CHECK(std::move(applied));
  co_return run.reached_end && !view_.needs_load() && view_.entry() + 1 >= next;
}

io::Task<Result<void>> Reader::read_into(std::uint64_t number, std::optional<std::string>& item) {
  HANSA_CO_TRY(item, co_await client_.get({Series::entry, number}));
  co_return Result<void>{};
}

// Reads as many slots at once as it has found entries. A node that is nearly up to date thus wastes no request, and one
// that is far behind overtakes the writer.
io::Task<Result<Reader::Run>> Reader::read_run(std::uint64_t first) {
  Run run;
  while (!run.reached_end && run.items.size() < max_run_entries) {
    std::vector<std::optional<std::string>> window(std::clamp<std::size_t>(run.items.size(), 1, max_parallel_requests));
    std::vector<io::Task<Result<void>>> reads;
    for (auto& item : window) reads.push_back(read_into(first + run.items.size() + reads.size(), item));
    HANSA_CO_CHECK(co_await run_all(std::move(reads)));
    for (auto& item : window) {
      run.reached_end = !item;
      if (run.reached_end) break;
      run.items.push_back(*std::move(item));
    }
  }
  co_return run;
}

io::Task<Result<void>> Reader::load() {
  HANSA_CO_CHECK(co_await client_.refresh_trim_point());
  const TrimPoint point = client_.trim_point();
  if (rounds_ > 0 && epoch_of(point.checkpoint.entry) != epoch_of(expected_)) {
    co_return health_.stop(
        make_error(ErrorCode::corrupt, "the commit log was restored while this node was running; start it again"));
  }
  if (point.number > 0) ports_.log.info("loading a checkpoint of the metadata", {{"path", point.checkpoint.name}});
  auto loaded = co_await view_.load(point.checkpoint);
  if (loaded || loaded.error().code != ErrorCode::corrupt) co_return loaded;
  HANSA_CO_CHECK(co_await client_.refresh_trim_point());
  if (client_.trim_point().number != point.number) co_return Result<void>{};  // It was replaced, so the caller retries.
  ports_.log.error("failed to load the newest checkpoint; trying the previous one",
                   {{"error", loaded.error().message}});
  // Before the second trim point, no entry has been deleted.
  if (point.previous.name.empty() && point.through > 0) co_return loaded;
  co_return co_await view_.load(point.previous);
}

// A busy node's last entry is one that was just written, possibly behind a gap. So this also checks an older position.
io::Task<Result<void>> Reader::verify() {
  if (const auto reason = health_.stopped()) co_return *reason;
  const Position current = view_.state().position;
  std::vector<Position> positions = {current};
  if (verified_ != current) positions.push_back(verified_);
  std::vector<std::uint64_t> missing;
  for (const Position& position : positions) {
    if (position.entry <= client_.trim_point().through) continue;
    HANSA_CO_TRY(auto item, co_await client_.get({Series::entry, position.entry}));
    const auto entry = client_.parse_entry(position.entry, std::move(item).value_or(""));
    if (!entry || entry->position != position) missing.push_back(position.entry);
  }
  if (const std::uint64_t number = client_.trim_point().number; number > 0) {
    const std::string known = client_.trim_point_bytes();
    HANSA_CO_TRY(const auto stored, co_await client_.get({Series::trim, number}));
    if (stored != known) {
      co_return health_.stop_went_back("trim point " + std::to_string(number) + " is missing or different");
    }
  }
  HANSA_CO_CHECK(co_await client_.refresh_trim_point());
  for (const std::uint64_t entry : missing) {
    if (entry <= client_.trim_point().through) continue;
    co_return health_.stop_went_back("entry " + std::to_string(entry) +
                                     ", which this node's view has applied, is missing or different");
  }
  verified_ = current;
  co_return Result<void>{};
}

}  // namespace hansa::meta::log
