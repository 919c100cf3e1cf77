#include "extensions/search/indexer.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/problems.h"
#include "base/io/wait.h"

namespace hansa::search {
namespace {

constexpr io::Duration check_interval = std::chrono::seconds(1);  // For a faulty file, and for retries that are due.
// The pause after an update lets further pushes share a transaction and the reads from peers. A query ends it early.
constexpr io::Duration batching_delay = std::chrono::milliseconds(5);
constexpr io::Duration unqueried_batching_delay = std::chrono::seconds(2);
constexpr io::Duration min_backoff = std::chrono::milliseconds(10);
constexpr io::Duration max_backoff = std::chrono::seconds(10);
// Shorter failures are normal, for example while queries still read a file that is being replaced.
constexpr io::Duration min_reported_backoff = std::chrono::seconds(1);

std::string reason_for(Index::Fault fault) {
  switch (fault) {
    case Index::Fault::absent: return "the index file did not exist";
    case Index::Fault::deleted: return "the index file was deleted";
    case Index::Fault::damaged: return "the index file was damaged";
    case Index::Fault::foreign: return "the index file belonged to another registry or version";
    case Index::Fault::copied: return "the index file was copied from another node";
    case Index::Fault::none: break;
  }
  return "the node started";
}

}  // namespace

Indexer::Indexer(const Ports& ports, Index& index, const Options& options)
    : ports_(ports),
      index_(index),
      thread_(options.own_threads),
      writer_(ports.catalog, index),
      loader_(ports.plane, thread_, ports.log),
      feed_(ports.store, affects_index),
      build_began_(ports.clock.monotonic()) {
  if (options.scans) reports_.emplace(ports, index, thread_);
}

// Damage is noted on the thread, because a later call may already have replaced the file.
template <class Work>
io::Task<std::invoke_result_t<Work&>> Indexer::on_thread(Work work) {
  return thread_.run([this, work = std::move(work)] {
    auto result = work();
    if (!result && result.error().code == ErrorCode::corrupt) index_.note_damage();
    return result;
  });
}

void Indexer::run(io::TaskScope& scope) {
  scope.spawn("search index", follow_loop());
  scope.spawn("search index retries", retry_loop());
}

io::Task<void> Indexer::follow_loop() {
  const io::TaskContext& context = co_await io::current_context();
  io::Backoff backoff(min_backoff, max_backoff);
  while (!context.cancelled()) {
    const auto done = co_await step();
    if (done) {
      backoff.reset();
      set_failure(std::nullopt);
      continue;
    }
    const io::Duration pause = backoff.next();
    if (pause >= min_reported_backoff && !context.cancelled()) set_failure(done.error().message);
    if (!co_await io::sleep_for(pause)) break;
  }
}

// Changes and a build take turns, so that a new push is found even during a long build.
io::Task<Result<void>> Indexer::step() {
  auto open = [this] { return ensure_open(); };
  HANSA_CO_RETURN_IF_ERROR(co_await on_thread(std::move(open)));
  const jobs::FeedBatch batch = feed_.peek(max_step_keys);
  if (batch.rescan) begin_build("the index had missed changes of the catalog", true);
  const auto cursor = must_compare_ ? std::nullopt : std::optional(batch.cursor);
  if (!batch.keys.empty()) HANSA_CO_RETURN_IF_ERROR(co_await update(batch.keys, cursor));
  // A query that has waited for the result of a scan must also find what its report lists.
  HANSA_CO_TRY(const bool read_reports, co_await read_new_reports());
  feed_.acknowledge(batch);
  if (phase_ != Phase::done) co_return co_await build_step(cursor);
  if (must_compare_) {
    auto store = [&] { return writer_.store_cursor(batch.cursor); };
    HANSA_CO_RETURN_IF_ERROR(co_await on_thread(std::move(store)));
    must_compare_ = false;
  }
  finish_build();
  if (batch.keys.size() >= max_step_keys || read_reports) co_return {};
  if (!batch.keys.empty()) {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(batching_delay));
    if (feed_.peek(max_step_keys).keys.size() < max_step_keys) co_await awaited_.wait(unqueried_batching_delay);
  }
  co_return co_await feed_.wait(check_interval);
}

Result<void> Indexer::ensure_open() {
  copies_.end_if_idle();
  auto opened = index_.ensure_open();
  if (!opened) copies_.end();  // A copy keeps a faulty file open.
  HANSA_TRY(const auto fault, std::move(opened));
  if (fault) {
    following_ = false;
    if (*fault != Index::Fault::none && *fault != Index::Fault::absent && *fault != Index::Fault::copied) {
      ports_.log.warn("discarded the search index; rebuilding it",
                      {{"path", index_.path()}, {"reason", reason_for(*fault)}});
      const MutexLock lock(mutex_);
      ++status_.rebuilds;
    }
    must_compare_ = false;
    begin_build(reason_for(*fault), *fault != Index::Fault::none);
  }
  if (following_) return {};
  HANSA_TRY(const auto cursor, writer_.cursor());
  if (auto started = feed_.start(cursor); !started) return make_error(ErrorCode::unavailable, started.error().message);
  following_ = true;
  return {};
}

// A rescan keeps the reason of a comparison that is already under way.
void Indexer::begin_build(std::string reason, bool compare) {
  phase_ = Phase::load_entries;
  compared_ = 0;
  position_.clear();
  if (std::exchange(must_compare_, compare)) return;
  if (compare) ports_.log.info("building the search index", {{"path", index_.path()}, {"reason", reason}});
  const MutexLock lock(mutex_);
  status_.state = Status::State::building;
  status_.reason = std::move(reason);
  build_began_ = ports_.clock.monotonic();
}

io::Task<Result<void>> Indexer::build_step(std::optional<jobs::FeedCursor> cursor) {
  auto advance = [this] {
    if (phase_ == Phase::load_entries) return writer_.load_entries(position_);
    if (phase_ == Phase::pending_keys) return writer_.list_pending(position_);
    return writer_.compare(compared_prefixes.at(compared_), position_);
  };
  HANSA_CO_TRY(auto found, co_await on_thread(std::move(advance)));
  if (!found.keys.empty()) HANSA_CO_RETURN_IF_ERROR(co_await update(std::move(found.keys), std::move(cursor)));
  position_ = found.next.value_or("");
  if (found.next) co_return {};
  if (phase_ == Phase::load_entries) {
    phase_ = Phase::pending_keys;
    HANSA_CO_RETURN_IF_ERROR(co_await copy_from_peer());
  } else if (phase_ == Phase::pending_keys) {
    phase_ = must_compare_ ? Phase::compare : Phase::done;
  } else if (++compared_ == compared_prefixes.size()) {
    phase_ = Phase::done;
  }
  co_return {};
}

// Takes the file of a peer if the own one lacks most manifests. The next step opens it and begins a new comparison. A
// process tries this only once, because the file of the peer may turn out to be damaged.
io::Task<Result<void>> Indexer::copy_from_peer() {
  if (ports_.peers == nullptr || tried_copy_ || !must_compare_) co_return {};
  auto lacks_most = [this]() -> Result<bool> {
    HANSA_TRY(const auto totals, from_catalog(ports_.catalog.read(&catalog::Snapshot::totals)));
    const std::uint64_t indexed = index_.table()->manifests();
    return totals.manifests >= min_copied_manifests && indexed < totals.manifests / 4;
  };
  HANSA_CO_TRY(tried_copy_, co_await on_thread(std::move(lacks_most)));
  if (!tried_copy_) co_return {};
  HANSA_CO_TRY(const bool fetched, co_await fetch_index(ports_, index_, thread_));
  if (!fetched) co_return {};
  auto adopt = [this] {
    index_.adopt_copy();
    return Result<void>{};
  };
  co_return co_await on_thread(std::move(adopt));
}

io::Task<Result<io::PeerResponse>> Indexer::serve_copy(std::string arguments) {
  auto answer = [&]() -> Result<io::PeerResponse> {
    MutexLock lock(mutex_);
    const bool ready = status_.state == Status::State::ready && !failure_;
    lock.unlock();
    if (!ready) return make_error(ErrorCode::unavailable, "the search index of the peer is not ready");
    return copies_.answer(arguments);
  };
  co_return co_await on_thread(std::move(answer));
}

void Indexer::finish_build() {
  MutexLock lock(mutex_);
  if (std::exchange(status_.state, Status::State::ready) == Status::State::ready) return;
  const auto duration = std::chrono::ceil<std::chrono::milliseconds>(ports_.clock.monotonic() - build_began_);
  lock.unlock();
  ports_.log.info("the search index is ready",
                  {{"count", index_.table()->repositories()}, {"duration_ms", duration.count()}});
}

io::Task<Result<bool>> Indexer::read_new_reports() {
  if (!reports_) co_return false;
  co_return co_await reports_->read_new(first_read_timeout);
}

io::Task<Result<void>> Indexer::update(std::vector<std::string> keys, std::optional<jobs::FeedCursor> cursor) {
  auto prepare = [&] { return writer_.prepare(keys); };
  HANSA_CO_TRY(Update changes, co_await on_thread(std::move(prepare)));
  HANSA_CO_RETURN_IF_ERROR(co_await loader_.load(changes.manifests, first_read_timeout));
  auto apply = [&] { return writer_.apply(std::exchange(changes, {}), cursor); };
  co_return co_await on_thread(std::move(apply));
}

// The status is public, so it must not repeat the message, which may name a path or a repository.
void Indexer::set_failure(std::optional<std::string> message) {
  MutexLock lock(mutex_);
  const bool is_new = std::exchange(failure_, message) != message;
  lock.unlock();
  if (is_new && !message) problems::note_success(ports_.log, problems::named("job_failing"), "search");
  if (message) {
    problems::note_failure(ports_.log, {.type = problems::named("job_failing"),
                                        .instance = "search",
                                        .text = "cannot update its search index; its log has the reason"});
  }
  if (is_new && message) ports_.log.error("failed to update the search index; retrying", {{"error", *message}});
}

io::Task<void> Indexer::retry_loop() {
  while (true) {
    bool more = (co_await retry()).value_or(false);
    if (reports_) {
      if ((co_await reports_->retry(retry_read_timeout)).value_or(false)) more = true;
    }
    const io::Duration delay = more ? batching_delay : check_interval;
    if (!co_await io::sleep_for(delay)) co_return;
  }
}

// Returns true if an attempt succeeded, so that more may be due at once.
io::Task<Result<bool>> Indexer::retry() {
  auto prepare = [this]() -> Result<Update> {
    HANSA_TRY(incomplete_, writer_.count_incomplete());
    return writer_.prepare_retries();
  };
  HANSA_CO_TRY(Update changes, co_await on_thread(std::move(prepare)));
  if (changes.manifests.empty()) co_return false;
  HANSA_CO_RETURN_IF_ERROR(co_await loader_.load(changes.manifests, retry_read_timeout));
  auto apply = [&] { return writer_.apply_retries(changes); };
  HANSA_CO_RETURN_IF_ERROR(co_await on_thread(std::move(apply)));
  co_return std::ranges::any_of(changes.manifests, &ManifestChange::is_complete);
}

io::Task<void> Indexer::close() {
  auto close = [this] {
    const jobs::FeedBatch rest = feed_.peek(std::numeric_limits<std::size_t>::max());
    const bool current = following_ && !must_compare_ && !rest.rescan;
    // If this fails, the next start compares the index with the catalog.
    const bool stored = current && writer_.store_cursor(rest.cursor, rest.keys);
    copies_.end();
    index_.close();
    return stored;
  };
  co_await thread_.run(std::move(close));
}

io::Task<Result<bool>> Indexer::await(meta::Revision revision) const {
  constexpr io::Duration max_poll_interval = std::chrono::milliseconds(20);
  const io::MonotonicTime deadline = ports_.clock.monotonic() + max_index_wait;
  for (io::Backoff polls(std::chrono::milliseconds(1), max_poll_interval);;) {
    // A rescan is acknowledged after the state has changed, so the state must be read second.
    const bool processed = feed_.has_processed(revision);
    const io::MonotonicTime now = ports_.clock.monotonic();
    {
      const MutexLock lock(mutex_);
      const bool building = status_.state == Status::State::building;
      if (processed && !building) co_return true;
      if (failure_ || now >= deadline || (processed && now >= build_began_ + max_awaited_build)) co_return false;
    }
    awaited_.notify();
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(polls.next()));
  }
}

Status Indexer::status() const {
  MutexLock lock(mutex_);
  Status status = status_;
  if (failure_) {
    status.state = Status::State::failing;
    status.reason = "the index cannot be updated; see the log of the node";
  }
  lock.unlock();
  if (status.state == Status::State::ready) status.percent = 100;
  if (status.state != Status::State::building) return status;
  if (const auto totals = ports_.catalog.read(&catalog::Snapshot::totals); totals && totals->manifests > 0) {
    status.percent = std::min<std::uint64_t>(100 * index_.table()->manifests() / totals->manifests, 99);
  }
  return status;
}

}  // namespace hansa::search
