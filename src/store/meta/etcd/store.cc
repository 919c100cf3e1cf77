#include "store/meta/etcd/store.h"

#include <algorithm>

#include "base/mutant.h"
#include "store/meta/etcd/store_impl.h"

#include "base/strings.h"

namespace hansa::meta::etcd {

Error view_loading_error() {
  return make_error(ErrorCode::unavailable, "this node's view of the metadata is being loaded; try again soon");
}

EtcdStore::EtcdStore(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log, io::Executor& executor,
                     ChannelFactory channels, StoreOptions options, std::unique_ptr<sqlite::Replica> replica)
    : disk_(disk),
      clock_(clock),
      log_(log),
      executor_(executor),
      options_(std::move(options)),
      replica_(std::move(replica)),
      endpoints_(std::move(channels)),
      feed_(std::make_shared<Feed>(options_.history, options_.history_bytes)),
      feed_thread_(options_.own_thread),
      commits_(clock, random, [this](Commit commit) { return send(std::move(commit)); }),
      scope_(executor) {}

EtcdStore::~EtcdStore() = default;

Result<void> EtcdStore::start() {
  HANSA_CHECK(endpoints_.set(options_.endpoints));
  const auto position = replica_->position();
  feed_->start_at(position.revision);
  if (!position.origin.empty()) cluster_ = std::strtoull(position.origin.c_str(), nullptr, 10);
  update_health([&position](StoreHealth& health) { health.applied = position.revision; });
  HANSA_CHECK(load_alarm());
  executor_.post([this] {
    scope_.spawn("probe", probe_loop());
    scope_.spawn("barrier", barrier_loop());
    scope_.spawn("follow", follow_loop());
    scope_.spawn("ends", lease_expiry_loop());
  });
  return {};
}

io::Task<Result<void>> EtcdStore::ready() {
  constexpr io::Duration log_interval = std::chrono::seconds(5);
  std::optional<io::MonotonicTime> logged;
  std::string endpoints;
  for (const auto& settings : options_.endpoints) strings::append_item(endpoints, ",", settings.endpoint);
  while (true) {
    auto passed = co_await barrier();
    if (passed) co_return Result<void>{};
    const ErrorCode code = passed.error().code;
    const bool wait = code == ErrorCode::unavailable || code == ErrorCode::too_many || code == ErrorCode::timeout;
    if (!wait) co_return std::move(passed).error();
    if (!logged || clock_.monotonic() - *logged >= log_interval) {
      log_.warn("waiting for the metadata store", {{"endpoint", endpoints}, {"error", passed.error().message}});
      logged = clock_.monotonic();
    }
    HANSA_CO_CHECK(co_await io::sleep_for(options_.probe_interval));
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
  HANSA_CO_CHECK(check_limits(commit));
  if (health().out_of_space && (adds_keys(commit) || mutant(Mutant::full_store_rejects_deletes))) {
    co_return make_error(ErrorCode::out_of_space,
                         "the metadata store is close to etcd's quota; delete unneeded content or raise the quota");
  }
  HANSA_CO_CHECK(co_await wait_until_available());
  update_health([](StoreHealth& health) { ++health.commits; });
  HANSA_CO_TRY(const CommitOutcome outcome, co_await commits_.commit(std::move(commit)));
  if (outcome.status == CommitStatus::unknown) update_health([](StoreHealth& health) { ++health.unknown; });
  if (outcome.status == CommitStatus::committed) {
    // Lets the caller read its own write on this node. A lagging view does not make the commit fail.
    auto seen = co_await io::with_deadline(options_.view_wait, progress_.wait_revision(outcome.revision));
    if (!seen) log_.debug("the view lags behind a commit of this node", {{"revision", outcome.revision}});
  }
  co_return outcome;
}

// Tries another endpoint only if the transaction was certainly not proposed, so it is never applied twice.
io::Task<Result<CommitOutcome>> EtcdStore::send(Commit commit) {
  const auto mod_of = [this](const std::string& name) { return mod_in_view(name); };
  const TxnRequest request = to_transaction(commit, options_.prefix, mod_of);
  Error last = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  for (std::size_t i = 0; i < endpoints_.size(); ++i) {
    const auto channel = endpoints_.current();
    auto reply = co_await channel->txn(request, std::min(attempt_deadline, options_.commit_deadline));
    if (reply && reply->succeeded) co_return CommitOutcome{CommitStatus::committed, reply->header.revision};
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
    if (last.code == ErrorCode::out_of_space) update_health([](StoreHealth& health) { health.out_of_space = true; });
    if (last.code != ErrorCode::unavailable) co_return last;
    endpoints_.fail_over(channel);
  }
  set_reachable(false);
  co_return make_error(ErrorCode::unavailable, "the metadata store is unreachable: " + last.message);
}

// ---- for the operator and for peers -----------------------------------------------------------------------------

StoreHealth EtcdStore::health() const {
  const MutexLock guard(health_mutex_);
  return health_;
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
  HANSA_CHECK(store->start());
  return std::unique_ptr<Store>(std::move(store));
}

}  // namespace hansa::meta::etcd
