#include "meta/log/store.h"

#include <atomic>
#include <utility>

#include "io/log_rate_limiter.h"
#include "meta/log/start_checks.h"
#include "meta/log/trimmer.h"

namespace hansa::meta::log {
namespace {

constexpr io::Duration start_log_interval = std::chrono::seconds(5);

// Connects the parts, and moves calls to the store's executor where a part needs that.
class LogStore final : public Store {
 public:
  LogStore(StorePorts ports, StoreOptions options, std::unique_ptr<sqlite::Replica> replica)
      : ports_(ports), options_(std::move(options)), view_(options_, health_, checkpoints_, std::move(replica)) {
    writer_.on_appended = [this](std::uint64_t entry) { peers_.announce(entry); };
    health_.on_stop = [this](const Error& reason) { report_stop(reason); };
    tasks_.post([this] { tasks_.scope().spawn("start the commit log", start()); });
  }

  io::Task<Result<void>> ready() override {
    HANSA_CO_CHECK(co_await started_.wait({}));
    co_return Result<void>{};
  }

  Result<std::unique_ptr<sqlite::ReadTransaction>> read() override {
    if (stopped_) return to_unavailable(*health_.stopped());
    return view_.read();
  }
  Result<std::unique_ptr<Snapshot>> snapshot() override {
    HANSA_TRY(auto transaction, read());
    return std::unique_ptr<Snapshot>(std::move(transaction));
  }
  Result<std::unique_ptr<Subscription>> follow(Revision from, std::function<void(const ChangeSet&)> listener) override {
    return view_.follow(from, std::move(listener));
  }

  io::Task<Result<BarrierResult>> barrier() override {
    HANSA_CO_CHECK(admit(Health::Access::read));
    if (reader_.waiting() >= options_.max_waiting) {
      co_return make_error(ErrorCode::too_many, "too many requests wait for the metadata; try again");
    }
    barriers_.fetch_add(1, std::memory_order_relaxed);
    auto passed = co_await reader_.sync();
    if (!passed) co_return to_unavailable(std::move(passed).error());
    co_return passed;
  }

  io::Task<Result<CommitOutcome>> commit(Commit commit) override {
    HANSA_CO_CHECK(check_limits(commit));
    HANSA_CO_CHECK(admit(Health::Access::write));
    auto outcome = co_await sender_.queue().submit(std::move(commit), options_.timings.commit_deadline);
    health_.update([&outcome](StoreHealth& health, LogStatus&) {
      ++health.commits;
      if (outcome && outcome->status == CommitStatus::unknown) ++health.unknown;
    });
    co_return outcome;
  }

  io::Task<Result<std::unique_ptr<Lease>>> lease(io::Duration) override {
    HANSA_CO_CHECK(admit(Health::Access::write));
    if (auto granted = sender_.leases().grant()) co_return granted;
    HANSA_CO_CHECK(co_await execute(op::Renew{}));
    if (auto granted = sender_.leases().grant()) co_return granted;
    co_return make_error(ErrorCode::unavailable, "this node's lease on the commit log has expired; try again");
  }

  StoreHealth health() const override {
    StoreHealth summary = health_.summary();
    summary.barriers = barriers_.load(std::memory_order_relaxed);
    return summary;
  }
  LogStatus status() const override { return health_.status(); }
  Result<ViewSums> sums(const sqlite::SumRange& range) override { return view_.sums(range); }
  Result<void> copy_view(const std::string& path) override { return view_.copy_to(path); }

  void resync(std::string_view reason) override {
    ports_.log.warn("reloading this node's view of the metadata", {{"error", reason}});
    tasks_.post([this] {
      view_.invalidate();
      reader_.wake();
    });
  }

  io::Task<Result<void>> clear_alarm() override { return execute(op::ClearAlarm{}); }

  io::Task<Result<void>> raise_format(std::uint32_t format) override {
    if (format > newest_format) {
      co_return make_error(ErrorCode::unsupported, "this version supports formats up to " +
                                                       std::to_string(newest_format) + "; upgrade all nodes first");
    }
    co_return co_await execute(op::RaiseFormat{format});
  }

  io::Task<Result<void>> verify() override {
    HANSA_CO_CHECK(admit(Health::Access::read));
    auto verified = co_await tasks_.call<void>([this] { return reader_.verify(); });
    if (!verified) co_return to_unavailable(std::move(verified).error());
    HANSA_CO_CHECK(co_await barrier());  // Notices a restore, which puts the verified entries below the trim point.
    co_return Result<void>{};
  }

  io::Task<Result<std::string>> checkpoint() override {
    HANSA_CO_CHECK(co_await barrier());
    co_return co_await tasks_.call<std::string>([this] { return trimmer_.checkpoint(); });
  }

  void set_peers(Peers peers) override { peers_.set_peers(std::move(peers)); }

  io::Task<Result<io::PeerResponse>> handle_peer(io::PeerRequest request) override {
    if (!request.body) co_return make_error(ErrorCode::invalid, "the request " + request.verb + " has no body");
    HANSA_CO_TRY(std::string body, co_await read_peer_body(request.body, request.arguments));
    HANSA_CO_CHECK(request.verb == append_verb ? admit(Health::Access::write) : admit_running());
    auto serve = [this, verb = request.verb, body = std::move(body)]() mutable {
      return peers_.serve(std::move(verb), std::move(body));
    };
    HANSA_CO_TRY(std::string response, co_await tasks_.call<std::string>(std::move(serve)));
    io::PeerResponse answer{.result = describe_peer_body(response), .body = nullptr};
    if (!response.empty()) answer.body = std::make_shared<io::BufferedSource>(std::move(response));
    co_return answer;
  }

  io::Task<void> close() override {
    if (phase_.exchange(Phase::closed) == Phase::running) co_await sender_.close_node_lease();
    co_await tasks_.close();
    sender_.close();
    reader_.close();
    started_.end(stopping_error());
  }

 private:
  enum class Phase : std::uint8_t { starting, running, closed };

  Result<void> admit_running() const {
    if (phase_ == Phase::running) return {};
    return phase_ == Phase::closed ? stopping_error() : view_loading_error();
  }
  Result<void> admit(Health::Access access) const {
    HANSA_CHECK(admit_running());
    return health_.admit(access);
  }

  io::Task<Result<void>> execute(Operation operation) {
    HANSA_CO_CHECK(admit(Health::Access::write));
    HANSA_CO_TRY(const CommitOutcome outcome,
                 co_await sender_.queue().submit(std::move(operation), options_.timings.commit_deadline));
    if (outcome.status == CommitStatus::committed) co_return Result<void>{};
    if (outcome.status == CommitStatus::conflict) {  // Only RaiseFormat has a condition.
      co_return make_error(ErrorCode::precondition, "a running node does not support this format; upgrade it first");
    }
    co_return make_error(ErrorCode::unavailable, "the metadata store did not confirm the operation; try again");
  }

  void report_stop(const Error& reason) {
    stopped_ = true;
    reader_.wake();
    if (phase_ != Phase::running) return;
    ports_.log.error("stopped using the commit log", {{"error", reason.message}});
    // The callback may call the store, so it does not run inside one of its parts.
    if (options_.on_stop) tasks_.post([this, reason] { options_.on_stop(reason); });
  }

  io::Task<void> start() {
    io::LogRateLimiter limiter(start_log_interval);
    Backoff backoff(options_.timings.retry_interval);
    while (true) {
      auto joined = co_await try_start();
      if (const auto reason = health_.stopped()) joined = *reason;
      if (joined) break;
      if (is_permanent(joined.error())) co_return started_.end(health_.stop(std::move(joined).error()));
      if (joined.error().code != ErrorCode::cancelled && limiter.count(ports_.clock.boot())) {
        ports_.log.warn("waiting for the metadata store",
                        {{"url", ports_.commit_log.location()}, {"error", joined.error().message}});
      }
      const auto slept = co_await io::sleep_for(backoff.next());
      if (!slept) co_return;
    }
    if (phase_ == Phase::closed) co_return;
    phase_ = Phase::running;
    tasks_.scope().spawn("trim the log", trimmer_.run());
    started_.end(BarrierResult{});
  }

  // Continues with the step that failed at the previous call.
  io::Task<Result<void>> try_start() {
    if (!reading_) {
      HANSA_CO_CHECK(co_await probe_provider(ports_, options_, client_));
      // The list precedes the reads, so the log must reach every entry that a listed checkpoint covers.
      HANSA_CO_TRY(const auto listed, co_await find_checkpoints(ports_.bucket, options_.prefix));
      if (!listed.empty()) reader_.expect(listed.front().entry);
      // The trim point in a checkpoint's name may be unpublished, but the one before it existed.
      for (const auto& one : listed) reader_.expect_trim_point(std::max<std::uint64_t>(one.trim_point, 1) - 1);
      reading_ = true;
      reader_.start(tasks_.scope());
      tasks_.scope().spawn("append to the log", writer_.run());
    }
    if (!sending_) {
      HANSA_CO_CHECK(co_await check_log());
      HANSA_CO_CHECK(co_await sender_.open_node_lease());
      sending_ = true;
      tasks_.scope().spawn("send batches", sender_.run());
    }
    // From its first checkpoint on, the bucket shows that the cluster has a log, wherever that log is stored.
    if (client_.trim_point().number == 0 && trimmer_.is_responsible()) HANSA_CO_CHECK(co_await trimmer_.checkpoint());
    co_return Result<void>{};
  }

  io::Task<Result<void>> check_log() {
    HANSA_CO_CHECK(co_await reader_.sync());
    if (view_.entry() == 0) {
      HANSA_CO_TRY(const bool had_log, co_await has_content(ports_, options_));
      if (had_log) HANSA_CO_CHECK(co_await reader_.sync());  // Another node may have started the log meanwhile.
      if (had_log && view_.entry() == 0) {
        co_return health_.stop_went_back("it is empty, although the cluster has stored objects");
      }
    }
    const std::string& name = client_.trim_point().checkpoint.name;
    co_return co_await check_private(ports_, view_.entry(), name.empty() ? "" : checkpoints_.manifest_key(name));
  }

  const StorePorts ports_;
  const StoreOptions options_;
  StoreTasks tasks_{ports_.executor};
  Health health_{ports_, options_.timings};
  LogClient client_{ports_.commit_log, options_, health_};
  Checkpoints checkpoints_{ports_, options_};
  View view_;
  Reader reader_{ports_, options_.timings, health_, client_, view_};
  Writer writer_{ports_, options_, client_, view_, reader_};
  PeerExchange peers_{ports_, options_, tasks_.scope(), view_, reader_, writer_};
  Sender sender_{ports_, options_, health_, view_, reader_, writer_, peers_};
  Trimmer trimmer_{ports_, options_, health_, client_, checkpoints_, view_, reader_, sender_};

  BarrierQueue started_;  // The callers of ready().
  std::atomic<Phase> phase_ = Phase::starting;
  std::atomic<bool> stopped_ = false;
  std::atomic<std::uint64_t> barriers_ = 0;
  bool reading_ = false;  // The steps of try_start() that are done.
  bool sending_ = false;
};

}  // namespace

Result<std::unique_ptr<Store>> Store::open(StorePorts ports, StoreOptions options,
                                           std::vector<sqlite::Projection*> projections) {
  HANSA_CHECK(check_options(options));
  sqlite::Replica::remove_files(ports.disk, options.view.path + ".checkpoint");
  HANSA_TRY(auto replica,
            sqlite::Replica::open(ports.disk, ports.clock, ports.log, options.view, std::move(projections)));
  return std::unique_ptr<Store>(std::make_unique<LogStore>(ports, std::move(options), std::move(replica)));
}

}  // namespace hansa::meta::log
