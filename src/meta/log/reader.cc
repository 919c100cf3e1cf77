#include "meta/log/reader.h"

#include <numeric>
#include <utility>

namespace hansa::meta::log {
namespace {

constexpr std::size_t max_run_entries = 48;  // No further read starts after this many entries until they are applied.
constexpr int expiry_checks_per_deadline = 10;
constexpr int long_read_in_timeouts = 10;  // By default longer than a fetch of credentials may take.
constexpr std::uint64_t min_samples = 4;   // With these, a push on a quiet log stays within its budget of requests.
constexpr std::uint64_t max_samples = 256;

// Returns the distance between the entries that are read again, out of `count` new ones.
std::uint64_t sample_distance(std::uint64_t count) {
  const auto distance_for = [count](std::uint64_t samples) { return (count + samples - 1) / samples; };
  return std::max(std::clamp<std::uint64_t>(distance_for(min_samples), 1, gap_distance), distance_for(max_samples));
}

}  // namespace

void Reader::start(io::TaskScope& scope) {
  scope.spawn("read the log", round_loop(scope));
  scope.spawn("verify the log", verify_loop());
  scope.spawn("expire barriers", expire_loop());
}

io::Task<void> Reader::round_loop(io::TaskScope& scope) {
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
      if (done.error().code == ErrorCode::timeout && !std::exchange(long_read_running_, true)) {
        scope.spawn("read the log with a long limit", read_with_long_limit());
      }
    }
    waiting_.when_after(last, [this] { wake(); });
    co_await wakeup_.wait(done ? timings_.poll_interval : backoff.next());
    waiting_.cancel_wake();
  }
  waiting_.end(health_.stopped().value_or(stopping_error()));
}

// A request may have to fetch credentials first, and its time limit cancels that fetch too. This read gives a slow
// fetch the time to finish. The rounds keep their short limit, so that they notice the end of an outage soon.
io::Task<void> Reader::read_with_long_limit() {
  const auto item = co_await client_.get({Series::trim, 1}, long_read_in_timeouts * timings_.read_timeout);
  long_read_running_ = false;
  if (item) wake();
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
  bool has_looked_ahead = false;
  while (true) {
    if (view_.ready()) expect(view_.entry());
    if (view_.needs_load() || view_.entry() < client_.trim_point().through) {
      HANSA_CO_CHECK(co_await load());
      must_verify_ = true;
    } else if (std::exchange(must_verify_, false)) {
      HANSA_CO_CHECK(co_await verify());
    } else {
      HANSA_CO_TRY(const bool at_end, co_await advance());
      if (!at_end) continue;
      if (view_.ready() || std::exchange(has_looked_ahead, true)) break;
      HANSA_CO_CHECK(co_await look_ahead());
      if (expected_ <= view_.entry() && !view_.needs_load()) break;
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

// An empty slot is not the end if an entry follows it. The next advance() tells a gap from entries that are just new.
io::Task<Result<void>> Reader::look_ahead() {
  std::vector<std::uint64_t> numbers;
  for (std::uint64_t slot = view_.entry() + 2; slot <= view_.entry() + gap_distance; ++slot) {
    if (slot > looked_ahead_) numbers.push_back(slot);
  }
  const LogClient::Slots slots = co_await client_.get_entries(numbers);
  for (std::size_t i = 0; i < slots.items.size(); ++i) {
    if (slots.items[i]) expect(numbers[i]);
    looked_ahead_ = numbers[i];
  }
  if (slots.status) looked_ahead_ = 0;
  co_return slots.status;
}

// Reads as many slots at once as it has found entries. A node that is nearly up to date thus wastes no request, and one
// that is far behind overtakes the writer. A failed read ends the run, and is an error only if it is the first.
io::Task<Result<Reader::Run>> Reader::read_run(std::uint64_t first) {
  Run run;
  while (!run.reached_end && run.items.size() < max_run_entries) {
    std::vector<std::uint64_t> numbers(std::clamp<std::size_t>(run.items.size(), 1, max_parallel_requests));
    std::iota(numbers.begin(), numbers.end(), first + run.items.size());
    LogClient::Slots slots = co_await client_.get_entries(std::move(numbers));
    for (auto& item : slots.items) {
      run.reached_end = !item;
      if (run.reached_end) break;
      run.items.push_back(*std::move(item));
    }
    if (slots.status) continue;
    if (run.items.empty()) co_return std::move(slots.status).error();
    break;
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

// The last entry may have been written behind a gap. So this also checks the last entry of the previous call, and a
// sample of those between.
io::Task<Result<void>> Reader::verify() {
  if (const auto reason = health_.stopped()) co_return *reason;
  HANSA_CO_CHECK(co_await verify_trim_points());
  const Position current = view_.state().position;
  std::vector<Position> positions = sample_before(current.entry);
  positions.push_back(current);
  if (verified_ != current) positions.insert(positions.begin(), verified_);
  HANSA_CO_CHECK(co_await verify_entries(std::move(positions)));
  verified_ = current;
  co_return Result<void>{};
}

// A starting node finds the newest trim point only through the first, and would otherwise trust deleted slots.
io::Task<Result<void>> Reader::verify_trim_points() {
  const auto lost = [this](std::uint64_t number, const std::string& how) {
    return health_.stop_went_back("trim point " + std::to_string(number) + " is " + how);
  };
  if (const std::uint64_t number = client_.trim_point().number; number > 0) {
    const std::string known = client_.trim_point_bytes();
    HANSA_CO_TRY(const auto stored, co_await client_.get({Series::trim, number}));
    if (stored != known) co_return lost(number, "missing or different");
  }
  if (client_.trim_point().number > 1) {
    HANSA_CO_TRY(const auto first, co_await client_.get({Series::trim, 1}));
    if (!first) co_return lost(1, "missing");
  }
  const std::uint64_t entry = view_.entry();
  const std::uint64_t in_view = view_.state().deleted_trim_point;
  HANSA_CO_CHECK(co_await client_.refresh_trim_point());
  const TrimPoint& newest = client_.trim_point();
  // A view from before a restore may know trim points that were lost, but it is about to be replaced.
  const std::uint64_t expected = std::max(expected_trim_point_, entry < newest.through ? 0 : in_view);
  if (newest.number < expected) co_return lost(newest.number + 1, "missing");
  co_return Result<void>{};
}

// A gap below the newest checkpoint misleads no node. A position has no hash if the view has forgotten it.
std::vector<Position> Reader::sample_before(std::uint64_t last) const {
  const std::uint64_t after = std::max(sampled_, client_.trim_point().checkpoint.entry);
  std::vector<Position> sample;
  if (last <= after) return sample;
  const std::vector<Entry> recent = view_.recent_entries(after);
  const std::uint64_t distance = sample_distance(last - after);
  for (std::uint64_t entry = after + distance; entry < last; entry += distance) {
    const auto known = std::ranges::find(recent, entry, [](const Entry& one) { return one.position.entry; });
    sample.push_back(known == recent.end() ? Position{.entry = entry, .hash = {}} : known->position);
  }
  return sample;
}

// Records its progress, so that a node whose reads often fail does not begin the sample again.
io::Task<Result<void>> Reader::verify_entries(std::vector<Position> positions) {
  std::erase_if(positions, [this](const Position& one) { return one.entry <= client_.trim_point().through; });
  for (std::size_t first = 0; first < positions.size(); first += max_parallel_requests) {
    std::vector<std::uint64_t> numbers(std::min(max_parallel_requests, positions.size() - first));
    for (std::size_t i = 0; i < numbers.size(); ++i) numbers[i] = positions[first + i].entry;
    LogClient::Slots slots = co_await client_.get_entries(std::move(numbers));
    for (std::size_t i = 0; i < slots.items.size(); ++i) {
      const Position& wanted = positions[first + i];
      const auto entry = client_.parse_entry(wanted.entry, std::move(slots.items[i]).value_or(""));
      if (!entry || (!wanted.hash.empty() && entry->position != wanted)) {
        HANSA_CO_CHECK(co_await client_.refresh_trim_point());
        if (wanted.entry > client_.trim_point().through) {
          co_return health_.stop_went_back("entry " + std::to_string(wanted.entry) +
                                           ", which this node's view has applied, is missing or different");
        }
      }
      sampled_ = std::max(sampled_, wanted.entry);
    }
    HANSA_CO_CHECK(std::move(slots.status));
  }
  co_return Result<void>{};
}

}  // namespace hansa::meta::log
