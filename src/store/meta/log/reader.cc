#include "store/meta/log/reader.h"

#include <fmt/core.h>

#include <numeric>
#include <utility>

#include "store/meta/log/checkpoint_schedule.h"

namespace hansa::meta::log {
namespace {

constexpr std::size_t max_run_entries = 48;  // No further read starts after this many entries until they are applied.
constexpr int expiry_checks_per_deadline = 10;
constexpr int long_read_in_timeouts = 10;  // By default longer than a fetch of credentials may take.
constexpr std::uint64_t min_samples = 4;   // With these, a push on a quiet log stays within its budget of requests.
constexpr std::uint64_t max_samples = 256;
constexpr std::size_t max_suspects = 16;
constexpr std::uint64_t min_look_ahead = 2000;  // In slots. Twice the distance between two small checkpoints.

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
  io::Backoff backoff = log_backoff(timings_.retry_interval, ports_.random);
  while (!context.cancelled() && !health_.stopped()) {
    const BarrierQueue::Ticket last = waiting_.newest();
    const io::BootTime began = ports_.clock.boot();
    const io::MonotonicTime began_monotonic = ports_.clock.monotonic();
    round_began_.notify();
    auto done = co_await catch_up(waiting_.size() > 0);
    if (context.cancelled()) break;
    if (!done && done.error().code == ErrorCode::unsupported) done = health_.stop(std::move(done).error());
    // A table or a bucket that has worked and is now missing will not return by itself, so the view must be saved.
    if (!done && done.error().code == ErrorCode::invalid && rounds_ > 0) {
      done = health_.damaged(Damage::loss, done.error().message);
    }
    if (health_.stopped()) break;
    if (done) {
      backoff.reset();
      health_.succeeded(Health::Access::read);
      in_touch_ = began;
      health_.update([began, sound = !health_.damage()](StoreHealth& health, LogStatus&) {
        health.passed_once = health.passed_once || sound;
        if (sound) health.last_barrier = began;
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
    const io::Duration delay = done ? timings_.poll_interval : backoff.next();
    co_await wakeup_.wait(delay);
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
    if (!co_await io::sleep_for(timings_.verify_interval)) break;
    if (health_.damage()) continue;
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
    if (!co_await io::sleep_for(step)) co_return;
    const Error slow = make_error(ErrorCode::timeout, "reading " + ports_.commit_log.location() + " takes too long");
    waiting_.expire(ports_.clock.monotonic() + step, view_.ready() ? slow : view_loading_error());
  }
}

io::Task<Result<std::vector<ListedCheckpoint>>> Reader::survey() {
  const io::BootTime began = ports_.clock.boot();
  // The list precedes the reads, so the log must reach every entry that a listed checkpoint covers.
  HANSA_CO_TRY(auto listed, co_await find_checkpoints(ports_.bucket, prefix_));
  checkpoint_bytes_ = newest_checkpoint_bytes(listed);
  for (const ListedCheckpoint& one : listed) {
    expect(one.entry);
    // The trim point in a checkpoint's name may be unpublished, but the one before it existed.
    const std::uint64_t existed = std::max<std::uint64_t>(one.trim_point, 1) - 1;
    expected_trim_point_ = std::max(expected_trim_point_, existed);
    if (existed > client_.trim_point().number) HANSA_CO_RETURN_IF_ERROR(co_await client_.check_trim_point(existed));
    if (existed > client_.trim_point().number) HANSA_CO_RETURN_IF_ERROR(co_await client_.check_trim_point(existed - 1));
  }
  in_touch_ = began;
  co_return listed;
}

io::Task<Result<void>> Reader::catch_up(bool for_barrier) {
  if (!in_touch_ || ports_.clock.boot() - *in_touch_ > timings_.lease_ttl) HANSA_CO_RETURN_IF_ERROR(co_await survey());
  bool has_looked_ahead = false;
  while (true) {
    if (view_.ready()) {
      expect(view_.entry());
      served_epoch_ = epoch_of(view_.entry());
    }
    if (must_load_ || view_.needs_load() || view_.entry() < client_.trim_point().through) {
      HANSA_CO_RETURN_IF_ERROR(co_await load());
      must_verify_ = true;
    } else if (!health_.damage() && std::exchange(must_verify_, false)) {
      HANSA_CO_RETURN_IF_ERROR(co_await verify());
    } else {
      HANSA_CO_TRY(const bool at_end, co_await advance(for_barrier));
      if (!at_end) continue;
      if ((view_.ready() && rounds_ > 0) || std::exchange(has_looked_ahead, true)) break;
      HANSA_CO_RETURN_IF_ERROR(co_await look_ahead());
      if (expected_ <= view_.entry() && !view_.needs_load()) break;
    }
  }
  if (view_.state().sealed) {
    co_return health_.stop(make_error(ErrorCode::corrupt,
                                      "a restore of the commit log has not finished; wait for it, "
                                      "or run `hansa metadata restore-log latest CONFIG` again"));
  }
  expect(view_.entry());
  view_.set_ready();
  co_return {};
}

bool Reader::saw_end_recently() const {
  return saw_end_ && ports_.clock.boot() - *saw_end_ < timings_.look_ahead_after;
}

io::Task<Result<void>> Reader::expect_if_stored(std::uint64_t slot) {
  HANSA_CO_TRY(const auto item, co_await client_.get({Series::entry, slot}));
  if (item) expect(slot);
  co_return {};
}

io::Task<Result<void>> Reader::look_past(std::uint64_t slot) {
  std::vector<io::Task<Result<void>>> reads;
  reads.push_back(expect_if_stored(slot + 1));
  reads.push_back(client_.check_trim_point(client_.trim_point().number + 1));
  return run_all(std::move(reads));
}

// Returns true if the view shows every entry before a slot that was empty during this call. It looks past that slot at
// most once per round, because a busy log always has further entries.
io::Task<Result<bool>> Reader::advance(bool& may_look_past) {
  const io::BootTime began = ports_.clock.boot();
  const std::uint64_t first = view_.entry() + 1;
  const std::uint64_t expected = std::max(expected_, client_.trim_point().checkpoint.entry);
  HANSA_CO_TRY(Run run, co_await read_run(first));
  const std::uint64_t next = first + run.items.size();
  const bool reached_end = run.reached_end;
  const bool is_certain = saw_end_recently();
  const bool looks_past = reached_end && !is_certain && may_look_past;
  std::vector<io::Task<Result<void>>> checks;
  checks.push_back(client_.check_trim_point());
  if (looks_past) checks.push_back(look_past(next));
  HANSA_CO_RETURN_IF_ERROR(co_await run_all(std::move(checks)));
  if (first <= client_.trim_point().through) co_return false;
  HANSA_CO_TRY(Chain chain, parse_chain(first, std::move(run), expected));
  HANSA_CO_RETURN_IF_ERROR(co_await apply(std::move(chain)));
  if (!reached_end || must_load_ || view_.needs_load() || view_.entry() + 1 < next) co_return false;
  if (is_certain || looks_past) saw_end(began);
  if (!looks_past) co_return true;
  may_look_past = false;
  co_return expected_ <= view_.entry();
}

Result<Reader::Chain> Reader::parse_chain(std::uint64_t first, Run run, std::uint64_t expected) const {
  Chain chain;
  std::uint64_t number = first;
  for (std::string& item : run.items) {
    auto entry = client_.parse_entry(number, std::move(item));
    if (!entry && entry.error().code == ErrorCode::unsupported) return std::move(entry).error();
    if (!entry) {
      chain.evidence = fmt::format("entry {} is damaged", number);
      return chain;
    }
    if (!chain.entries.empty() && entry->previous_hash != chain.entries.back().position.hash) {
      chain.entries.pop_back();  // A node may have written it into a gap, and then no node has applied it.
      chain.kind = Damage::fork;
      chain.evidence = fmt::format("entry {} does not continue the entry before it", number);
      return chain;
    }
    chain.entries.push_back(*std::move(entry));
    ++number;
  }
  if (run.reached_end && number <= expected) {
    chain.evidence = fmt::format("entry {} is missing, although entry {} has existed", number, expected);
  }
  return chain;
}

io::Task<Result<void>> Reader::apply(Chain chain) {
  const std::uint64_t before = view_.entry();
  const bool has_entries = !chain.entries.empty();
  auto applied = co_await view_.apply(std::move(chain.entries));
  if (!applied && applied.error().code == ErrorCode::conflict) {
    diverged_ = true;
    co_return health_.damaged(Damage::fork, applied.error().message);
  }
  HANSA_CO_RETURN_IF_ERROR(std::move(applied));
  if (has_entries && view_.entry() > before) diverged_ = false;
  if (chain.evidence.empty() || view_.state().sealed) co_return {};
  const TrimPoint& point = client_.trim_point();
  must_load_ = view_.entry() < point.checkpoint.entry && loaded_trim_point_ != point.number;
  if (must_load_) co_return {};
  co_return health_.damaged(chain.kind, chain.evidence);
}

// An empty slot is not the end if an entry follows it. The next advance() tells a gap from entries that are just new.
io::Task<Result<void>> Reader::look_ahead() {
  const std::uint64_t end = view_.entry();
  const std::uint64_t reach = std::max(min_look_ahead, 2 * entries_per_checkpoint(checkpoint_bytes_));
  const auto listed = co_await client_.list_entries(end + 2, end + reach);
  if (listed && !listed->empty()) expect(listed->back());
  if (listed) co_return {};
  if (listed.error().code != ErrorCode::unsupported) co_return listed.error();
  std::vector<std::uint64_t> numbers;
  for (std::uint64_t step = 2; step <= reach; step += step < gap_distance ? 1 : step / 4) {
    if (end + step > looked_ahead_) numbers.push_back(end + step);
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
  HANSA_CO_RETURN_IF_ERROR(co_await client_.refresh_trim_point());
  const TrimPoint point = client_.trim_point();
  if (served_epoch_ && epoch_of(point.checkpoint.entry) != *served_epoch_) {
    co_return health_.stop(
        make_error(ErrorCode::corrupt, "the commit log was restored while this node was running; start it again"));
  }
  if (diverged_ && !view_.needs_load() && epoch_of(point.checkpoint.entry) == epoch_of(view_.entry())) {
    co_return health_.damaged(Damage::fork, "it has continued without entries that this node has applied");
  }
  must_load_ = diverged_ = false;
  loaded_trim_point_ = point.number;
  suspects_.clear();
  if (point.number > 0) ports_.log.info("loading a checkpoint of the metadata", {{"path", point.checkpoint.name}});
  auto loaded = co_await view_.load(point.checkpoint);
  if (loaded || loaded.error().code != ErrorCode::corrupt) co_return loaded;
  HANSA_CO_RETURN_IF_ERROR(co_await client_.refresh_trim_point());
  if (client_.trim_point().number != point.number) co_return {};  // It was replaced, so the caller retries.
  ports_.log.error("failed to load the newest checkpoint; trying the previous one",
                   {{"error", loaded.error().message}});
  // Before the second trim point, no entry has been deleted.
  if (!point.previous.name.empty() || point.through == 0) loaded = co_await view_.load(point.previous);
  if (loaded || loaded.error().code != ErrorCode::corrupt) co_return loaded;
  co_return health_.damaged(Damage::loss, "no checkpoint can be loaded (" + loaded.error().message + ")");
}

// The last entry may have been written behind a gap. So this also checks the last entry of the previous call, and a
// sample of those between.
io::Task<Result<void>> Reader::verify() {
  if (const auto reason = health_.stopped()) co_return *reason;
  if (const auto damage = health_.damage()) co_return *damage;
  const std::uint64_t in_view = view_.state().deleted_trim_point;
  const std::uint64_t entry = view_.entry();
  const std::uint64_t listed = expected_trim_point_;
  HANSA_CO_RETURN_IF_ERROR(co_await client_.refresh_trim_point());
  // A view from before a restore may know trim points that were lost, but it is about to be replaced.
  const std::uint64_t existed = std::max(listed, entry < client_.trim_point().through ? 0 : in_view);
  if (client_.trim_point().number < existed) HANSA_CO_RETURN_IF_ERROR(co_await client_.refresh_trim_point(existed - 1));
  if (const std::uint64_t found = client_.trim_point().number; found < existed) {
    co_return health_.damaged(Damage::loss, fmt::format("trim point {} is missing", found + 1));
  }
  const Position current = view_.state().position;
  std::vector<Position> positions = sample_before(current.entry);
  positions.push_back(current);
  if (verified_ != current) positions.insert(positions.begin(), verified_);
  HANSA_CO_RETURN_IF_ERROR(co_await verify_entries(std::move(positions)));
  verified_ = current;
  co_return co_await client_.keep_trim_point();
}

std::uint64_t Reader::missing_trim_points() const {
  const std::uint64_t existed = std::max(expected_trim_point_, view_.state().deleted_trim_point);
  return existed - std::min(existed, client_.trim_point().number);
}

void Reader::suspect(Position position) {
  if (suspects_.size() >= max_suspects) return;
  std::string& hash = suspects_[position.entry];
  if (!position.hash.empty()) hash = std::move(position.hash);
}

// The newest checkpoint makes up for a missing entry that it covers. But if the view's last entry is missing, those
// that followed it may be missing too.
io::Task<Result<void>> Reader::report(Position wanted, bool is_different) {
  HANSA_CO_RETURN_IF_ERROR(co_await client_.refresh_trim_point());
  const TrimPoint& point = client_.trim_point();
  if (wanted.entry <= point.through) co_return {};
  const bool is_last = wanted == view_.state().position;
  if (!is_different && wanted.entry + (is_last ? 1 : 0) <= point.checkpoint.entry) co_return {};
  if (is_different && is_last) diverged_ = true;
  const std::string evidence = fmt::format("entry {}, which this node has applied, is {}", wanted.entry,
                                           is_different ? "different" : "missing or damaged");
  suspect(std::move(wanted));
  co_return health_.damaged(is_different ? Damage::fork : Damage::loss, evidence);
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
        HANSA_CO_RETURN_IF_ERROR(co_await report(wanted, entry.has_value()));
      }
      sampled_ = std::max(sampled_, wanted.entry);
    }
    HANSA_CO_RETURN_IF_ERROR(std::move(slots.status));
  }
  co_return {};
}

}  // namespace hansa::meta::log
