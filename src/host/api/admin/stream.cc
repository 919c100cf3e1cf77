#include "host/api/admin/stream.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "base/io/wakeup.h"
#include "host/api/admin/first_loop.h"
#include "host/api/api.h"
#include "host/api/caller.h"
#include "host/api/spec_error.h"

namespace hansa::api {
namespace {

constexpr io::Duration progress_interval = std::chrono::milliseconds(200);

std::string stream_line(const char* kind, Json value) {
  return format_json(Json::object({{kind, std::move(value)}})) + "\n";
}

// Carries whole lines from the operation to the connection, which may be on another thread.
class StreamQueue final : public Progress {
 public:
  struct Batch {
    std::string bytes;
    bool is_last = false;
  };

  void update(Json state) override {
    const MutexLock guard(mutex_);
    state_.emplace(std::move(state));
  }
  void add(Json item) override {
    const std::string line = stream_line("item", std::move(item));
    const MutexLock guard(mutex_);
    if (unread_.size() < max_unread_stream_bytes) return append(line);
    ++omitted_;
  }

  void close(const std::string& last_line) {
    const MutexLock guard(mutex_);
    closed_ = true;
    append(last_line);
  }

  // Waits for at most progress_interval, so the batch may be empty.
  io::Task<Result<Batch>> take(bool with_state) {
    const auto has_lines = [this] {
      mutex_.assume_held();
      return !unread_.empty();
    };
    HANSA_CO_RETURN_IF_ERROR(co_await changed_.wait(has_lines, progress_interval));
    const MutexLock guard(mutex_);
    if (with_state && state_ && !closed_) append(stream_line("progress", *std::exchange(state_, std::nullopt)));
    co_return Batch{.bytes = std::exchange(unread_, {}), .is_last = closed_};
  }

 private:
  void append(const std::string& bytes) HANSA_REQUIRES(mutex_) {
    if (omitted_ > 0) unread_ += stream_line("omitted", std::exchange(omitted_, 0U));
    unread_ += bytes;
    changed_.notify();
  }

  Mutex mutex_;
  io::Condition changed_{mutex_, "a long operation"};
  std::string unread_ HANSA_GUARDED_BY(mutex_);
  std::optional<Json> state_ HANSA_GUARDED_BY(mutex_);  // Not yet sent.
  std::uint64_t omitted_ HANSA_GUARDED_BY(mutex_) = 0;  // Since the last line.
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
};

auth::RequestFacts facts_at(auth::RequestFacts facts, io::WallTime now) {
  facts.time = now;
  if (facts.relay) facts.relay = std::make_shared<const auth::RequestFacts>(facts_at(*facts.relay, now));
  return facts;
}

// The login that started an operation. It refers to nothing of the request.
class StreamLogin {
 public:
  explicit StreamLogin(const Call& call)
      : authenticator_(call.services.authenticator),
        clock_(call.services.clock),
        credentials_(call.credentials),
        granted_(call.caller.privileges) {
    const auth::Identity& caller = call.caller.login.identity;
    if (const auto& exchange = call.caller.login.exchange; exchange && exchange->issued) {
      const std::chrono::duration<double> expiry = (*exchange->issued + exchange->lifetime).time_since_epoch();
      token_expiry_ = expiry.count();
    } else if (caller.method == auth::Method::workload && caller.claims) {
      const Json expiry = json_member(parse_json(*caller.claims), "exp");
      if (expiry.is_number()) token_expiry_ = std::floor(expiry.get<double>());
    }
    if (!credentials_.facts) return;
    credentials_.facts = [facts = call.credentials.facts(), &clock = call.services.clock] {
      return facts_at(facts, clock.wall());
    };
  }

  // Cancels `operation` when the login ends. A check without an answer ends nothing, because a short outage of the
  // metadata store or of LDAP would otherwise discard hours of work. Nor does the expiry of a workload's token, which
  // may last only minutes and cannot be renewed during a request.
  io::Task<void> watch(io::TaskContext& operation) {
    while (!has_ended_) {
      if (!co_await io::sleep_for(stream_login_interval)) co_return;
      const auto now = co_await authenticator_.authenticate(credentials_);
      const std::chrono::duration<double> time = clock_.wall().time_since_epoch();
      if (!now && token_expiry_ && time.count() >= *token_expiry_) co_return;
      has_ended_ = now ? has_lost_rights(granted_, now->privileges) : now.error().code == ErrorCode::unauthenticated;
    }
    operation.cancel();
  }
  bool has_ended() const { return has_ended_; }

 private:
  auth::Authenticator& authenticator_;
  io::Clock& clock_;
  std::optional<double> token_expiry_;  // In seconds since 1970.
  auth::Credentials credentials_;
  auth::Privileges granted_;
  bool has_ended_ = false;
};

// What an operation keeps after its request has ended.
struct StreamJob {
  LongOperation operation;
  Logger& log;
  std::string path;
  bool is_local;
  StreamLogin login;
  ResourceBudget::Handle place = nullptr;
};

io::Task<Result<Json>> run_while_logged_in(StreamJob& job, Progress& progress) {
  io::TaskContext& outer = co_await io::current_context();
  io::TaskContext inner(outer.executor(), &outer);
  io::TaskScope watcher(outer.executor());
  if (!job.is_local) watcher.spawn("check login", job.login.watch(inner));
  auto operation = call_guarded(job.operation, progress);
  Result<Json> result = co_await std::move(operation).in(inner);
  const bool was_stopped = job.login.has_ended();
  auto closing = watcher.close();
  co_await std::move(closing).in(inner);  // `outer` cannot wait for anything else while `inner` exists.
  if (!was_stopped) co_return result;
  job.log.warn("stopped a long operation whose login has ended", {{"path", job.path}});
  co_return make_error(ErrorCode::denied, Subject::request,
                       "the operation was stopped, because your login has expired or lost its rights; repeat it with "
                       "a login that lasts long enough, or on a node");
}

io::Task<void> run_stream_job(StreamJob job, std::shared_ptr<StreamQueue> queue) {
  const io::TaskContext& context = co_await io::current_context();
  Result<Json> result = co_await run_while_logged_in(job, *queue);
  job.place.reset();
  if (result) co_return queue->close(stream_line("result", *std::move(result)));
  // A client that still reads after a cancellation has not caused it.
  const Error error = context.cancelled()
                          ? make_error(ErrorCode::cancelled, "the server stopped before the operation finished")
                          : result.error();
  const int status = spec_error_of(error).status;
  ErrorDetail detail = error.details ? *error.details : ErrorDetail();
  if (job.is_local) {
    detail["description"] = error.message;
  } else if (status >= 500 && !context.cancelled()) {
    job.log.error("failed to finish a long operation", {{"path", job.path}, {"error", describe(error)}});
  }
  Json failure = error_json(error, std::move(detail));
  failure["status"] = status;
  queue->close(stream_line("error", std::move(failure)));
}

class OperationSource final : public io::ByteSource {
 public:
  OperationSource(io::TaskScope& scope, io::Clock& clock, StreamJob job)
      : scope_(scope), clock_(clock), job_(std::move(job)) {}
  ~OperationSource() override {
    if (cancel_) cancel_();
  }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (!cancel_) cancel_ = launch(scope_, run_stream_job(std::move(job_), queue_));
    const io::MonotonicTime keep_alive_at = clock_.monotonic() + stream_keep_alive;
    while (sent_ == batch_.bytes.size() && !batch_.is_last) {
      const bool with_state = clock_.monotonic() >= next_state_at_;
      if (with_state) next_state_at_ = clock_.monotonic() + progress_interval;
      HANSA_CO_TRY(batch_, co_await queue_->take(with_state));
      sent_ = 0;
      if (batch_.bytes.empty() && clock_.monotonic() >= keep_alive_at) batch_.bytes = "{}\n";
    }
    const std::size_t count = std::min(out.size(), batch_.bytes.size() - sent_);
    std::memcpy(out.data(), batch_.bytes.data() + sent_, count);
    sent_ += count;
    co_return count;
  }

 private:
  io::TaskScope& scope_;
  io::Clock& clock_;
  StreamJob job_;    // Until the first read.
  io::Work cancel_;  // From the first read on.
  const std::shared_ptr<StreamQueue> queue_ = std::make_shared<StreamQueue>();
  StreamQueue::Batch batch_;
  std::size_t sent_ = 0;  // Bytes of batch_.
  io::MonotonicTime next_state_at_{};
};

}  // namespace

Result<http::Response> stream_response(const Call& call, LongOperation operation) {
  const Services& services = call.services;
  StreamJob job{.operation = std::move(operation),
                .log = services.log,
                .path = std::string(call.request.path()),
                .is_local = call.caller.privileges.local,
                .login = StreamLogin(call)};
  if (!job.is_local) {
    HANSA_TRY(job.place, services.admin_limits->admit_long_operation());
  }
  http::Response response;
  response.headers.add("Content-Type", "application/x-ndjson");
  response.headers.add("X-Accel-Buffering", "no");  // Makes nginx pass on each line at once.
  response.body = http::StreamBody{
      .source = std::make_shared<OperationSource>(services.first_loop->operations, services.clock, std::move(job)),
      .length = std::nullopt};
  return response;
}

}  // namespace hansa::api
