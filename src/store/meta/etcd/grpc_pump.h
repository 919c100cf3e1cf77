// Code shared by the gRPC channels: the completion queue and its thread, an authenticated connection, and conversions
// of statuses and records. Private to this module.
#pragma once

#include <grpcpp/grpcpp.h>

#include <etcd_proto/rpc.grpc.pb.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "store/meta/etcd/grpc_channel.h"

namespace hansa::meta::etcd {

#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
extern "C" {
void __tsan_acquire(void* address);
void __tsan_release(void* address);
}
#define HANSA_TSAN 1
#endif
#endif

// A tag in the completion queue. done() is called when its operation completes, and may delete the tag.
class Tag {
 public:
  virtual ~Tag() = default;
  virtual void done(bool ok) = 0;

  // Call before_enqueue() before passing the tag to gRPC, and after_dequeue() on the queue's thread. gRPC is not built
  // with the thread sanitizer, which would otherwise miss the happens-before relation between the two.
  void before_enqueue() {
#ifdef HANSA_TSAN
    __tsan_release(this);
#endif
  }
  static Tag* after_dequeue(void* tag) {
#ifdef HANSA_TSAN
    __tsan_acquire(tag);
#endif
    return static_cast<Tag*>(tag);
  }
};

struct GrpcRuntime::Pump {
  Pump();
  ~Pump();
  grpc::CompletionQueue queue;
  std::thread thread;
};

// Converts a gRPC status to one of the errors listed in channel.h. `cancelled` is true if this process cancelled the
// call.
Error error_of(const grpc::Status& status, const std::string& endpoint, bool cancelled);

KeyValue record_of(const mvccpb::KeyValue& record);
Header header_of(const etcdserverpb::ResponseHeader& header);
StatusReply status_of(const etcdserverpb::StatusResponse& reply);

// A point in time on gRPC's clock. One deadline covers a whole call, including authentication and the retry after it.
using Deadline = gpr_timespec;
inline Deadline deadline_in(io::Duration span) {
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(span.count(), GPR_TIMESPAN));
}

// One gRPC connection to etcd, with its authentication token.
class GrpcConnection {
 public:
  static Result<std::shared_ptr<GrpcConnection>> open(std::shared_ptr<GrpcRuntime::Pump> pump,
                                                      const ChannelSettings& settings);

  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }
  grpc::CompletionQueue* queue() const { return &pump_->queue; }
  const std::string& endpoint() const { return settings_.endpoint; }

  // Returns the cached token, and authenticates first if there is none. Returns an empty string if no user is
  // configured.
  io::Task<Result<std::string>> token(Deadline deadline);
  // Removes a token that the server rejected from the cache.
  void drop_token(const std::string& token);
  // Reconnects immediately after a call found no connection, but at most once per maximum reconnect backoff.
  void reconnect();

 private:
  GrpcConnection(std::shared_ptr<GrpcRuntime::Pump> pump, ChannelSettings settings)
      : pump_(std::move(pump)), settings_(std::move(settings)) {}

  std::shared_ptr<GrpcRuntime::Pump> pump_;
  ChannelSettings settings_;
  std::shared_ptr<grpc::Channel> channel_;
  Mutex mutex_;
  std::string token_ HANSA_GUARDED_BY(mutex_);
  Deadline last_reconnect_ HANSA_GUARDED_BY(mutex_) = gpr_inf_past(GPR_CLOCK_MONOTONIC);
};

// Calls also run under a timer of our own, which fires this long after gRPC's deadline. gRPC's timers may follow the
// wall clock (they wait on absl::CondVar until an absl::Time), so setting the clock back delays its deadlines and
// reconnect backoffs by the same amount (P10).
inline constexpr io::Duration deadline_grace = std::chrono::milliseconds(500);
template <class T>
io::Task<Result<T>> with_backup_timer(std::shared_ptr<GrpcConnection> connection, io::Duration span,
                                      io::Task<Result<T>> call) {
  auto reply = co_await io::with_deadline(span + deadline_grace, std::move(call));
  if (reply) co_return reply;
  const ErrorCode code = reply.error().code;
  if (code == ErrorCode::timeout) {
    co_return make_error(ErrorCode::ambiguous, "etcd at " + connection->endpoint() + " did not respond in time");
  }
  if (code == ErrorCode::unavailable || code == ErrorCode::ambiguous) connection->reconnect();
  co_return reply;
}

// A unary call in progress.
template <class Reply>
class UnaryCall final : public Tag {
 public:
  using Done = io::Completion<Result<Reply>>;
  UnaryCall(Done done, std::string endpoint) : done_(std::move(done)), endpoint_(std::move(endpoint)) {}

  struct Shared {  // Shared with the cancellation callback.
    grpc::ClientContext context;
    std::atomic<bool> cancelled = false;
  };
  std::shared_ptr<Shared> shared = std::make_shared<Shared>();
  std::unique_ptr<grpc::ClientAsyncResponseReader<Reply>> reader;
  Reply reply;
  grpc::Status status;

  void done(bool) override {
    const std::unique_ptr<UnaryCall> self(this);
    if (status.ok()) {
      done_.complete(std::move(reply));
    } else {
      done_.complete(error_of(status, endpoint_, shared->cancelled));
    }
  }

 private:
  Done done_;
  std::string endpoint_;
};

// Makes one call. `prepare(context, request, queue)` must call a PrepareAsync method of a stub.
template <class Reply, class Request, class Prepare>
io::Task<Result<Reply>> unary_once(GrpcConnection* connection, Prepare prepare, const Request* request,
                                   std::string token, Deadline deadline) {
  auto wait = io::wait_for<Result<Reply>>([&](io::Completion<Result<Reply>> done) -> io::Work {
    auto call = std::make_unique<UnaryCall<Reply>>(std::move(done), connection->endpoint());
    auto shared = call->shared;
    shared->context.set_deadline(deadline);
    if (!token.empty()) shared->context.AddMetadata("token", token);
    call->reader = prepare(&shared->context, *request, connection->queue());
    UnaryCall<Reply>* raw = call.release();  // done() deletes it.
    auto* const reader = raw->reader.get();
    reader->StartCall();
    raw->before_enqueue();
    reader->Finish(&raw->reply, &raw->status, static_cast<Tag*>(raw));
    return [shared] {
      shared->cancelled = true;
      shared->context.TryCancel();
    };
  });
  co_return co_await wait;
}

// Makes a call with the user's token. If the server rejects the token, fetches a new one and retries once.
template <class Reply, class Request, class Prepare>
io::Task<Result<Reply>> authenticated_unary(std::shared_ptr<GrpcConnection> connection, Prepare prepare,
                                            Request request, Deadline deadline) {
  HANSA_CO_TRY(const std::string token, co_await connection->token(deadline));
  auto reply = co_await unary_once<Reply>(connection.get(), prepare, &request, token, deadline);
  if (reply || reply.error().code != ErrorCode::unauthenticated || token.empty()) co_return reply;
  connection->drop_token(token);
  HANSA_CO_TRY(const std::string fresh, co_await connection->token(deadline));
  co_return co_await unary_once<Reply>(connection.get(), prepare, &request, fresh, deadline);
}

template <class Reply, class Request, class Prepare>
io::Task<Result<Reply>> unary(std::shared_ptr<GrpcConnection> connection, Prepare prepare, Request request,
                              io::Duration span) {
  auto call = authenticated_unary<Reply>(connection, std::move(prepare), std::move(request), deadline_in(span));
  co_return co_await with_backup_timer<Reply>(std::move(connection), span, std::move(call));
}

Result<std::shared_ptr<Channel>> make_channel(std::shared_ptr<GrpcRuntime::Pump> pump, const ChannelSettings& settings);
Result<std::shared_ptr<MaintenanceChannel>> make_maintenance(std::shared_ptr<GrpcRuntime::Pump> pump,
                                                             const ChannelSettings& settings);

}  // namespace hansa::meta::etcd
