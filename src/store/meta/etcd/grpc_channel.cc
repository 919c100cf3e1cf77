#include "store/meta/etcd/grpc_channel.h"

#include <absl/synchronization/mutex.h>
#include <grpcpp/generic/generic_stub.h>
#include <openssl/crypto.h>

#include <algorithm>

#include "store/meta/etcd/grpc_watch.h"

namespace hansa::meta::etcd {
namespace {

namespace pb = etcdserverpb;

// gRPC's threads may still be reconnecting when the process exits, and would crash if OpenSSL had freed its locks by
// then. The option has an effect only before the first use of OpenSSL.
[[maybe_unused]] const int openssl_outlives_exit = ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

// Debian 12 builds Abseil with its detector of deadlocks switched on. The detector makes each of gRPC's locks update
// one global graph, and aborts the process at the mere possibility of a deadlock.
[[maybe_unused]] const bool locks_are_not_traced =
    (absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore), true);

void encode(pb::RangeRequest& out, const RangeRequest& in) {
  out.set_key(in.key);
  out.set_range_end(in.end);
  out.set_limit(static_cast<std::int64_t>(in.limit));
  out.set_revision(static_cast<std::int64_t>(in.revision));
  out.set_serializable(in.serializable);
  out.set_keys_only(in.keys_only);
  out.set_count_only(in.count_only);
}

RangeReply reply_of(const pb::RangeResponse& in) {
  RangeReply out{.header = header_of(in.header()), .values = {}, .count = static_cast<std::uint64_t>(in.count())};
  out.more = in.more();
  out.values.reserve(static_cast<std::size_t>(in.kvs_size()));
  for (const auto& record : in.kvs()) out.values.push_back(record_of(record));
  return out;
}

void encode(pb::Compare& out, const TxnCompare& in) {
  out.set_result(in.or_greater ? pb::Compare::GREATER : pb::Compare::EQUAL);
  out.set_key(in.key);
  const auto equals = static_cast<std::int64_t>(in.equals) - (in.or_greater ? 1 : 0);
  switch (in.field) {
    case TxnCompare::Field::mod:
      out.set_target(pb::Compare::MOD);
      out.set_mod_revision(equals);
      break;
    case TxnCompare::Field::create:
      out.set_target(pb::Compare::CREATE);
      out.set_create_revision(equals);
      break;
    case TxnCompare::Field::version:
      out.set_target(pb::Compare::VERSION);
      out.set_version(equals);
      break;
  }
}

void encode(pb::RequestOp& out, const TxnOperation& in) {
  switch (in.kind) {
    case TxnOperation::Kind::put: {
      auto* put = out.mutable_request_put();
      put->set_key(in.key);
      put->set_value(in.value);
      put->set_lease(static_cast<std::int64_t>(in.lease));
      break;
    }
    case TxnOperation::Kind::remove: out.mutable_request_delete_range()->set_key(in.key); break;
    case TxnOperation::Kind::range: out.mutable_request_range()->set_key(in.key); break;
  }
}

// Wraps a stub's PrepareAsync method in a lambda that shares ownership of the stub.
#define HANSA_PREPARE(stub, method)                                                              \
  [s = stub](grpc::ClientContext* context, const auto& outgoing, grpc::CompletionQueue* queue) { \
    return s->PrepareAsync##method(context, outgoing, queue);                                    \
  }

class GrpcChannel final : public Channel {
 public:
  explicit GrpcChannel(std::shared_ptr<GrpcConnection> connection)
      : connection_(std::move(connection)),
        kv_(pb::KV::NewStub(connection_->channel())),
        lease_(pb::Lease::NewStub(connection_->channel())),
        maintenance_(pb::Maintenance::NewStub(connection_->channel())) {}

  io::Task<Result<RangeReply>> range(RangeRequest request, io::Duration deadline) override {
    pb::RangeRequest message;
    encode(message, request);
    HANSA_CO_TRY(const auto reply, co_await unary<pb::RangeResponse>(connection_, HANSA_PREPARE(kv_, Range),
                                                                     std::move(message), deadline));
    co_return reply_of(reply);
  }

  io::Task<Result<TxnReply>> txn(TxnRequest request, io::Duration deadline) override {
    pb::TxnRequest message;
    for (const auto& compare : request.compares) encode(*message.add_compare(), compare);
    for (const auto& operation : request.success) encode(*message.add_success(), operation);
    for (const auto& operation : request.failure) encode(*message.add_failure(), operation);
    HANSA_CO_TRY(const auto reply,
                 co_await unary<pb::TxnResponse>(connection_, HANSA_PREPARE(kv_, Txn), std::move(message), deadline));
    TxnReply out{.header = header_of(reply.header()), .succeeded = reply.succeeded(), .ranges = {}};
    for (const auto& response : reply.responses()) {
      if (response.has_response_range()) out.ranges.push_back(reply_of(response.response_range()));
    }
    co_return out;
  }

  io::Task<Result<std::unique_ptr<Watch>>> watch(std::string key, std::string end, Revision from) override {
    co_return co_await open_watch(connection_, std::move(key), std::move(end), from);
  }

  io::Task<Result<LeaseId>> lease_grant(LeaseId id, io::Duration ttl, io::Duration deadline) override {
    pb::LeaseGrantRequest message;
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(ttl).count();
    message.set_ttl(std::max<std::int64_t>(seconds, 1));
    message.set_id(static_cast<std::int64_t>(id));
    HANSA_CO_TRY(const auto reply, co_await unary<pb::LeaseGrantResponse>(
                                       connection_, HANSA_PREPARE(lease_, LeaseGrant), std::move(message), deadline));
    if (!reply.error().empty())
      co_return make_error(ErrorCode::unavailable, "etcd refused to grant a lease: " + reply.error());
    co_return static_cast<LeaseId>(reply.id());
  }

  io::Task<Result<io::Duration>> lease_keep_alive(LeaseId lease, io::Duration deadline) override {
    auto call = authenticated_keep_alive(connection_, lease, deadline_in(deadline));
    co_return co_await with_backup_timer<io::Duration>(connection_, deadline, std::move(call));
  }

  io::Task<Result<void>> lease_revoke(LeaseId lease, io::Duration deadline) override {
    pb::LeaseRevokeRequest message;
    message.set_id(static_cast<std::int64_t>(lease));
    auto reply = co_await unary<pb::LeaseRevokeResponse>(connection_, HANSA_PREPARE(lease_, LeaseRevoke),
                                                         std::move(message), deadline);
    if (!reply && reply.error().code != ErrorCode::not_found) co_return std::move(reply).error();
    co_return {};
  }

  io::Task<Result<StatusReply>> status(io::Duration deadline) override {
    HANSA_CO_TRY(const auto reply, co_await unary<pb::StatusResponse>(connection_, HANSA_PREPARE(maintenance_, Status),
                                                                      pb::StatusRequest{}, deadline));
    co_return status_of(reply);
  }

  // Every valid request, even that for the status, waits while etcd syncs its database. etcd checks the metadata
  // `hasleader` first and then refuses a read without a key, and neither step takes a lock of the database.
  io::Task<Result<void>> check_leader(io::Duration deadline) override {
    auto prepare = [kv = kv_](grpc::ClientContext* context, const auto& request, grpc::CompletionQueue* queue) {
      context->AddMetadata("hasleader", "true");
      return kv->PrepareAsyncRange(context, request, queue);
    };
    auto reply = co_await unary<pb::RangeResponse>(connection_, std::move(prepare), pb::RangeRequest{}, deadline / 2);
    if (reply || reply.error().code == ErrorCode::invalid) co_return {};
    if (reply.error().code != ErrorCode::ambiguous) co_return std::move(reply).error();
    // Even that waits while etcd stores a change of its members. A running server still refuses an unknown method.
    auto unknown = [channel = connection_->channel()](grpc::ClientContext* context, const auto& request,
                                                      grpc::CompletionQueue* queue) {
      static const std::string method = "/etcdserverpb.KV/None";  // The call refers to it until it ends.
      return grpc::TemplatedGenericStub<pb::RangeRequest, pb::RangeResponse>(channel).PrepareUnaryCall(context, method,
                                                                                                       request, queue);
    };
    reply = co_await unary<pb::RangeResponse>(connection_, std::move(unknown), pb::RangeRequest{}, deadline);
    if (reply || reply.error().code == ErrorCode::unsupported) co_return {};
    co_return std::move(reply).error();
  }

 private:
  std::shared_ptr<GrpcConnection> connection_;
  std::shared_ptr<pb::KV::Stub> kv_;
  std::shared_ptr<pb::Lease::Stub> lease_;
  std::shared_ptr<pb::Maintenance::Stub> maintenance_;
};

}  // namespace

Result<std::shared_ptr<Channel>> make_channel(std::shared_ptr<GrpcRuntime::Pump> pump,
                                              const ChannelSettings& settings) {
  HANSA_TRY(auto connection, GrpcConnection::open(std::move(pump), settings));
  return std::shared_ptr<Channel>(std::make_shared<GrpcChannel>(std::move(connection)));
}

}  // namespace hansa::meta::etcd
