#include "store/meta/etcd/store.h"

#include <algorithm>

#include "store/meta/etcd/store_impl.h"

#include "base/strings.h"

namespace hansa::meta::etcd {
namespace {

constexpr std::size_t id_bytes = 8;  // The random bytes in the id of a writer or an operation.

}  // namespace

Error view_loading_error() {
  return make_error(ErrorCode::unavailable, "this node's view of the metadata is being loaded; try again soon");
}

EtcdStore::EtcdStore(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log, io::Executor& executor,
                     ChannelFactory channels, StoreOptions options, std::unique_ptr<sqlite::Replica> replica)
    : disk_(disk),
      clock_(clock),
      random_(random),
      log_(log),
      executor_(executor),
      options_(std::move(options)),
      replica_(std::move(replica)),
      endpoints_(std::move(channels)),
      latency_({.clock = clock,
                .endpoints = endpoints_,
                .empty_write = head_read_via_log(options_.prefix),
                .members = options_.members,
                .on_switch = [this] { watch_current_endpoint(); },
                .disks_frozen = options_.disks_frozen,
                .on_frozen = [this] { set_reachable(false); }}),
      feed_(std::make_shared<Feed>(options_.history, options_.history_bytes)),
      feed_thread_(options_.own_thread),
      alarms_(disk, random, log, feed_thread_, options_.view.path + ".alarm"),
      writer_(random.hex(id_bytes)),
      commits_(clock, random, [this](Commit commit) { return send(std::move(commit)); }),
      space_(clock, log, {.quota = options_.quota_bytes, .managed = options_.managed},
             [this] {
               return endpoints_.read<StatusReply>(
                   [](Channel& channel, io::Duration deadline) { return channel.status(deadline); });
             }),
      scope_(executor) {}

EtcdStore::~EtcdStore() = default;

Result<void> EtcdStore::start() {
  HANSA_RETURN_IF_ERROR(endpoints_.set(options_.endpoints));
  const auto position = replica_->position();
  feed_->start_at(position.revision);
  if (!position.origin.empty()) cluster_ = std::strtoull(position.origin.c_str(), nullptr, 10);
  update_health([&position](StoreHealth& health) { health.applied = position.revision; });
  HANSA_RETURN_IF_ERROR(alarms_.load());
  executor_.post([this] {
    scope_.spawn("probe", probe_loop());
    scope_.spawn("latency", latency_.run());
    scope_.spawn("barrier", barrier_loop());
    scope_.spawn("follow", follow_loop());
    scope_.spawn("ends", lease_expiry_loop());
    scope_.spawn("divergence", divergence_loop());
    scope_.spawn("alarms", alarms_.publish_loop(*this));
    scope_.spawn("writers", delete_surplus_writers());
  });
  return {};
}

io::Task<Result<void>> EtcdStore::ready() {
  constexpr io::Duration log_interval = std::chrono::seconds(5);
  std::optional<io::MonotonicTime> logged;
  std::uint64_t reported_keys = 0;
  std::string endpoints;
  for (const auto& settings : options_.endpoints) strings::append_item(endpoints, ",", settings.endpoint);
  const auto is_compared = [this] {
    health_mutex_.assume_held();
    return compared_;
  };
  while (true) {
    auto passed = co_await barrier();
    if (passed) {
      // The node's first commits must not go to a member of etcd whose data the others lack.
      HANSA_CO_TRY(const bool compared, co_await health_changed_.wait(is_compared, options_.barrier_deadline));
      if (compared) co_return {};
      continue;
    }
    const ErrorCode code = passed.error().code;
    const bool wait = code == ErrorCode::unavailable || code == ErrorCode::too_many || code == ErrorCode::timeout;
    if (!wait) co_return std::move(passed).error();
    if (!logged || clock_.monotonic() - *logged >= log_interval) {
      if (const StoreHealth now = health(); now.loading && now.loaded_keys > reported_keys) {
        reported_keys = now.loaded_keys;
        log_.info("loaded a part of this node's view of the metadata", {{"count", reported_keys}});
      } else {
        log_.warn("waiting for the metadata store", {{"endpoint", endpoints}, {"error", passed.error().message}});
      }
      logged = clock_.monotonic();
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(options_.probe_interval));
  }
}

Result<std::unique_ptr<sqlite::ReadTransaction>> EtcdStore::read() {
  const auto before = progress_.state();
  if (before.loading) return view_loading_error();
  HANSA_TRY(auto view, replica_->read());
  // A reload can start at any moment, but it increments `loads` first. During a reload the view mixes old and new keys.
  if (progress_.state().loads != before.loads || view->revision() == 0) return view_loading_error();
  return view;
}

Result<std::unique_ptr<Snapshot>> EtcdStore::snapshot() {
  HANSA_TRY(auto view, read());
  return std::unique_ptr<Snapshot>(std::move(view));
}

Result<std::unique_ptr<Subscription>> EtcdStore::follow(Revision from, std::function<void(const ChangeSet&)> listener) {
  // A snapshot may already show a revision that the feed has not published yet. The subscription then starts earlier,
  // and the listener receives that revision too. The revision is read from the file, because position() is updated only
  // after the SQLite commit.
  const auto view = replica_->read();
  if (view && from <= (*view)->revision()) from = std::min(from, feed_->newest());
  return feed_->follow(from, std::move(listener));
}

Revision EtcdStore::mod_in_view(const std::string& name) {
  return progress_.state().loading ? 0 : replica_mod(name).value_or(0);
}

// ---- commits ----------------------------------------------------------------------------------------------------

io::Task<Result<CommitOutcome>> EtcdStore::commit(Commit commit) {
  HANSA_CO_RETURN_IF_ERROR(check_limits(commit));
  HANSA_CO_RETURN_IF_ERROR(co_await wait_until_available());
  HANSA_CO_RETURN_IF_ERROR(co_await space_.admit(commit, options_.members()));
  update_health([](StoreHealth& health) { ++health.commits; });
  HANSA_CO_TRY(const CommitOutcome outcome, co_await commits_.commit(std::move(commit)));
  if (outcome.status == CommitStatus::unknown) update_health([](StoreHealth& health) { ++health.unknown; });
  if (outcome.status == CommitStatus::committed) {
    // Lets the caller read its own write on this node. A lagging view does not make the commit fail.
    auto seen =
        co_await io::with_deadline(endpoints_.stretched(options_.view_wait), progress_.wait_revision(outcome.revision));
    if (!seen) log_.debug("the view lags behind a commit of this node", {{"revision", outcome.revision}});
  }
  co_return outcome;
}

// Tries another endpoint only if the transaction was certainly not proposed, so it is never applied twice.
io::Task<Result<CommitOutcome>> EtcdStore::send(Commit commit) {
  const auto mod_of = [this](const std::string& name) { return mod_in_view(name); };
  const OwnWriter::State writer = writer_.state();
  const bool may_wait = options_.managed && is_removal(purpose_of(commit));
  if (options_.writer_records) commit.puts.push_back({.key = writer.key, .value = "{}", .lease = 0});
  pack_values(commit);
  TxnRequest request = to_transaction(commit, options_.prefix, mod_of);
  if (options_.writer_records) require_last_commit(request, options_.prefix, writer);
  Error last = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  for (std::size_t i = 0; i < endpoints_.size(); ++i) {
    const auto channel = endpoints_.current();
    const io::MonotonicTime began = clock_.monotonic();
    const io::Duration deadline = endpoints_.stretched(std::min(attempt_deadline, options_.commit_deadline));
    auto reply = co_await endpoints_.while_slow(*channel, channel->txn(request, deadline));
    latency_.note_call(began);
    if (reply && reply->succeeded) {
      writer_.observe(writer.key, reply->header.revision);
      co_return CommitOutcome{CommitStatus::committed, reply->header.revision};
    }
    if (reply && missed_last_commit(*reply, writer)) {
      co_return co_await handle_missed_commit(writer, reply->header.revision);
    }
    if (reply) co_return CommitOutcome{CommitStatus::conflict, 0};
    last = std::move(reply).error();
    if (last.code == ErrorCode::ambiguous || last.code == ErrorCode::cancelled) {
      endpoints_.fail_over(channel);
      wake_probe();
      log_.warn("failed to confirm a commit to etcd; it may or may not have been applied", {{"error", last.message}});
      co_return CommitOutcome{CommitStatus::unknown, 0};
    }
    if (last.code == ErrorCode::not_found) {
      co_return make_error(ErrorCode::invalid, "the commit uses a lease that has expired");
    }
    if (last.code == ErrorCode::out_of_space) {
      last = space_.record_refusal();
      // A compaction copies pages before it frees them, which can raise NOSPACE for a moment. etcd may have applied the
      // removal anyway, and when the caller submits it again, it waits for space.
      if (may_wait) co_return CommitOutcome{CommitStatus::unknown, 0};
    }
    if (last.code != ErrorCode::unavailable) co_return last;
    endpoints_.fail_over(channel);
  }
  set_reachable(false);
  co_return make_error(ErrorCode::unavailable, "the metadata store is unreachable: " + last.message);
}

// The record is missing or too old. Either etcd was rolled back, or the record was deleted while this process was idle.
io::Task<Result<CommitOutcome>> EtcdStore::handle_missed_commit(OwnWriter::State writer, Revision revision) {
  Writers own = {{writer.key, writer.committed}};
  HANSA_CO_TRY(const bool lost, co_await has_lost(std::move(own), revision));
  executor_.post([this, lost, name = std::move(writer.key)] {
    if (writer_.state().key != name) return;  // A concurrent commit or the watch has already found the cause.
    if (lost) return handle_rollback();
    writer_.renew();
  });
  co_return CommitOutcome{CommitStatus::conflict, 0};
}

io::Task<Result<bool>> EtcdStore::has_lost(Writers known, Revision revision) {
  const auto call = [this, revision](Channel& channel, io::Duration deadline) {
    return read_writers(channel, options_.prefix, revision, deadline);
  };
  HANSA_CO_TRY(const Writers now, co_await endpoints_.read<Writers>(call));
  co_return lacks_commits(now, known);
}

// Each process adds about one record, so one attempt per process bounds their number.
io::Task<void> EtcdStore::delete_surplus_writers() {
  if (!co_await progress_.wait_revision(0)) co_return;
  Commit removal{.operation = random_.hex(id_bytes), .compares = {}, .puts = {}, .deletes = {}};
  if (const auto view = read()) {
    for (const auto& [name, mod] : surplus_writers(read_writers(**view).value_or(Writers()))) {
      removal.compares.push_back({.key = name, .equals = mod});
      removal.deletes.push_back(name);
    }
  }
  if (removal.deletes.empty()) co_return;
  const auto removed = co_await commit(std::move(removal));
  if (!removed) log_.debug("failed to delete old writer records", {{"error", removed.error().message}});
}

// ---- for the operator and for peers -----------------------------------------------------------------------------

StoreHealth EtcdStore::health() const {
  std::string alarm = alarms_.active();
  std::vector<std::string> diverged = endpoints_.diverged();
  const SpaceState space = space_.state();
  const MutexLock guard(health_mutex_);
  StoreHealth health = health_;
  health.frozen = latency_.is_frozen();
  health.alarm = std::move(alarm);
  health.diverged = std::move(diverged);
  health.out_of_space = space.full;
  health.refuses_all_writes = space.size.no_space;
  health.db_size = space.size.file;
  health.db_used = space.size.used;
  health.db_limit = percent_of(space.quota, push_percent);
  health.space_problem = space_problem(space);
  if (endpoints_.is_slow()) health.slow_commit = latency_.sustained();
  return health;
}

Result<ViewSums> EtcdStore::sums(const sqlite::SumRange& range) {
  // A load commits in several parts, so `head` does not describe a partly loaded view.
  const bool whole = !progress_.state().loading;
  const auto before = replica_->position();
  HANSA_TRY(auto sums, replica_->sums(range));
  const auto after = replica_->position();
  // The sums are not comparable if the view changed meanwhile, or if it has a commit that position() does not show yet.
  const bool stable = whole && !progress_.state().loading && before.head_version == after.head_version &&
                      sums.revision == before.revision;
  return ViewSums{.head_version = stable ? before.head_version : 0,
                  .revision = sums.revision,
                  .last = std::move(sums.last),
                  .sums = std::move(sums.sums)};
}

void EtcdStore::resync(std::string_view reason) {
  update_health([](StoreHealth& health) { ++health.resyncs; });
  log_.warn("reloading this node's view of the metadata", {{"error", std::string(reason)}});
  must_discard_ = true;
  must_load_ = true;
  ++resyncs_asked_;
  executor_.post([this] { interrupt(); });
}

void EtcdStore::set_endpoints(std::vector<ChannelSettings> endpoints) {
  const auto set = endpoints_.set(endpoints);
  if (!set)
    log_.error("failed to update the etcd endpoints; keeping the previous ones", {{"error", set.error().message}});
  if (!std::ranges::any_of(endpoints, &ChannelSettings::slow) || closed_) return;
  executor_.post([this] {
    if (endpoints_.is_avoided(watched_)) watch_current_endpoint();
  });
}

io::Task<void> EtcdStore::close() {
  constexpr io::Duration poll_interval = std::chrono::milliseconds(20);
  constexpr int max_polls = 50;
  // Waits for pending revocations, so that released leases end now rather than after their TTL.
  co_await io::yield();
  for (int i = 0; i < max_polls && revoking_ > 0; ++i) {
    if (!co_await io::sleep_for(poll_interval)) break;
  }
  closed_ = true;
  co_await scope_.close();
  progress_.fail(make_error(ErrorCode::unavailable, "this node is stopping"));
}

Result<std::unique_ptr<Store>> Store::open(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log,
                                           io::Executor& executor, ChannelFactory channels, StoreOptions options,
                                           std::vector<sqlite::Projection*> projections) {
  HANSA_TRY(auto replica, sqlite::Replica::open(disk, clock, log, options.view, std::move(projections)));
  auto store = std::make_unique<EtcdStore>(disk, clock, random, log, executor, std::move(channels), std::move(options),
                                           std::move(replica));
  HANSA_RETURN_IF_ERROR(store->start());
  return std::unique_ptr<Store>(std::move(store));
}

}  // namespace hansa::meta::etcd
