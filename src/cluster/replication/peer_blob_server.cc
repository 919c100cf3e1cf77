#include "cluster/replication/peer_blob_server.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/io/peer_deadline.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

PeerBlobServer::PeerBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options,
                               StagingRegistry& staging)
    : ports_(ports),
      options_(options),
      staging_(staging),
      receives_("receiving blobs from peers", options.max_receives),
      serves_("serving blobs to peers", options.max_serves),
      small_serves_("serving small parts to peers", options.max_serves) {}

void PeerBlobServer::serve(PeerDispatch& dispatch) {
  dispatch.on("blob.get", [this](io::NodeId, io::PeerRequest request) { return on_get(std::move(request)); });
  dispatch.on("blob.put", [this](io::NodeId, io::PeerRequest request) { return on_put(std::move(request)); });
  dispatch.on("blob.receipt", [this](io::NodeId, io::PeerRequest request) { return on_receipt(std::move(request)); });
}

io::Task<Result<io::PeerResponse>> PeerBlobServer::on_receipt(io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, wire::decode_arguments(request.arguments));
  HANSA_CO_TRY(const auto receipt, co_await ports_.blobs.renew_receipt(arguments.digest));
  co_return io::PeerResponse{.result = wire::encode_receipt(receipt), .body = nullptr};
}

// If this node lacks the blob, it fails with not_found and the peer tries the next member (T9).
io::Task<Result<io::PeerResponse>> PeerBlobServer::on_get(io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, wire::decode_arguments(request.arguments));
  if (arguments.offset == 0 && arguments.get.length == wire::probe_length) {
    const std::uint64_t expected = ports_.catalog.read(&catalog::Snapshot::size_of, arguments.digest).value_or(0);
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.blobs.examine(arguments.digest, expected));
  }
  HANSA_CO_TRY(auto reader, co_await ports_.blobs.open(arguments.digest));
  const std::uint64_t size = reader->size();
  if (arguments.offset > size) {
    co_return make_error(ErrorCode::range, Subject::blob,
                         fmt::format("offset {} is beyond the end of blob {} ({} bytes)", arguments.offset,
                                     arguments.digest.text(), size));
  }
  // Small transfers have their own limit, because a large one that passes through a peer lasts as long as its slow
  // client needs (T8).
  const std::uint64_t sent = arguments.get.length == 0 ? size : std::min(size, arguments.get.length);
  io::Semaphore& serves = sent < options_.large_blob_size ? small_serves_ : serves_;
  HANSA_CO_TRY(auto permit, co_await serves.take(options_.peer_queue_timeout));
  auto body =
      std::make_shared<StoredBlobSource>(std::move(reader), arguments.offset, std::move(permit), arguments.get.length);
  co_return io::PeerResponse{
      .result = wire::encode_size(size), .body = std::move(body), .background = arguments.get.repair};
}

io::Task<Result<io::PeerResponse>> PeerBlobServer::on_put(io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, wire::decode_arguments(request.arguments));
  HANSA_CO_TRY(const auto permit, co_await receives_.take(options_.peer_queue_timeout));
  const StagingRegistry::Entry staging(staging_, "peer-", ports_.random);
  HANSA_CO_TRY(auto staged, co_await ports_.blobs.create_staged(staging.id(), arguments.digest.algorithm()));
  const blob::AppendOptions append{.stall_timeout = io::peer_deadline, .buffer_size = 2 * blob::transfer_buffer_size};
  auto received = co_await blob::append_all(std::move(request.body), staged, arguments.size, append);
  if (received) {
    auto finished = co_await ports_.blobs.finish(staged, arguments.digest);
    if (finished) co_return io::PeerResponse{.result = wire::encode_receipt(*finished), .body = nullptr};
    received = Result<void>(std::move(finished).error());
  }
  co_await discard_staged(ports_, std::move(staged), staging.id());
  co_return std::move(received).error();
}

}  // namespace hansa::cluster
