#include "cluster/replication/peer_blob_server.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "cluster/replication/blob_transfer.h"

namespace hansa::cluster {
namespace {

// Reads a blob that this node is still fetching, from `offset` on. Unlike a client, the peer also receives the
// unverified tail, because it checks the digest itself. Holds `permit` until it is destroyed.
class PartialBlobSource final : public io::ByteSource {
 public:
  PartialBlobSource(std::shared_ptr<blob::PartialBlob> partial, std::shared_ptr<blob::StagedReader> reader,
                    std::uint64_t offset, io::Semaphore::Permit permit)
      : partial_(std::move(partial)), reader_(std::move(reader)), offset_(offset), permit_(std::move(permit)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (offset_ >= partial_->size()) co_return std::size_t{0};
    HANSA_CO_TRY(const std::uint64_t written, co_await partial_->wait_for_written(offset_));
    if (written <= offset_) {
      co_return make_error(ErrorCode::disconnected, "the peer's own fetch of this blob was interrupted");
    }
    const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), written - offset_));
    HANSA_CO_TRY(const std::size_t got, co_await reader_->read(offset_, out.first(count)));
    if (got == 0) co_return make_error(ErrorCode::disconnected, "the peer's staged file is truncated");
    offset_ += got;
    co_return got;
  }

 private:
  std::shared_ptr<blob::PartialBlob> partial_;
  std::shared_ptr<blob::StagedReader> reader_;
  std::uint64_t offset_;
  io::Semaphore::Permit permit_;
};

}  // namespace

PeerBlobServer::PeerBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options,
                               StagingRegistry& staging, const blob::InFlightFetches& in_flight)
    : ports_(ports),
      options_(options),
      staging_(staging),
      in_flight_(in_flight),
      receives_("receiving blobs from peers", options.max_receives),
      serves_("serving blobs to peers", options.max_serves),
      small_serves_("serving small parts to peers", options.max_serves),
      bulk_serves_("serving large blobs to backfilling peers", options.max_bulk_serves) {}

void PeerBlobServer::serve(PeerDispatch& dispatch) {
  dispatch.on("blob.get", [this](io::NodeId, io::PeerRequest request) { return on_get(std::move(request)); });
  dispatch.on("blob.put", [this](io::NodeId, io::PeerRequest request) { return on_put(std::move(request)); });
  dispatch.on("blob.receipt", [this](io::NodeId, io::PeerRequest request) { return on_receipt(std::move(request)); });
}

std::shared_ptr<const void> PeerBlobServer::relaying() {
  ++*active_relays_;
  return {active_relays_.get(), [count = active_relays_](const void*) { --*count; }};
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
  auto opened = co_await ports_.blobs.open(arguments.digest);
  if (!opened && opened.error().code == ErrorCode::not_found) {
    auto response = co_await serve_partial(arguments.digest, arguments.offset, arguments.get);
    if (response || response.error().code != ErrorCode::not_found) co_return response;
    opened = co_await ports_.blobs.open(arguments.digest);  // The fetch may have finished in the meantime.
  }
  HANSA_CO_TRY(auto reader, std::move(opened));
  const std::uint64_t size = reader->size();
  if (arguments.offset > size) {
    co_return make_error(ErrorCode::range, Subject::blob,
                         fmt::format("offset {} is beyond the end of blob {} ({} bytes)", arguments.offset,
                                     arguments.digest.text(), size));
  }
  HANSA_CO_TRY(auto permit, co_await acquire_serve_permit(arguments.get, size));
  ++served_whole_;
  auto body =
      std::make_shared<StoredBlobSource>(std::move(reader), arguments.offset, std::move(permit), arguments.get.length);
  co_return io::PeerResponse{
      .result = wire::encode_size(size), .body = std::move(body), .background = arguments.get.repair};
}

io::Task<Result<io::PeerResponse>> PeerBlobServer::serve_partial(oci::Digest digest, std::uint64_t offset,
                                                                 wire::GetOptions get) {
  blob::PartialReplica partial = in_flight_.find_partial({.digest = digest});
  if (!partial.blob || partial.distance > get.distance || offset > partial.blob->size()) {
    co_return make_error(ErrorCode::not_found, Subject::blob, "this member does not have blob " + digest.text());
  }
  HANSA_CO_TRY(auto permit, co_await acquire_serve_permit(get, partial.blob->size()));
  HANSA_CO_TRY(auto reader, co_await ports_.blobs.read_staged(partial.blob->staged_id()));
  std::string result = wire::encode_size(partial.blob->size(), partial.distance);
  ++served_partial_;
  auto body =
      std::make_shared<PartialBlobSource>(std::move(partial.blob), std::move(reader), offset, std::move(permit));
  co_return io::PeerResponse{.result = std::move(result), .body = std::move(body), .background = get.repair};
}

// Bulk transfers have their own limit, so that they never use capacity that clients are waiting for. So do small
// ones, because a large transfer that passes through a peer lasts as long as its slow client needs (T8).
io::Task<Result<io::Semaphore::Permit>> PeerBlobServer::acquire_serve_permit(wire::GetOptions get, std::uint64_t size) {
  const std::uint64_t sent = get.length == 0 ? size : std::min(size, get.length);
  if (sent < options_.large_blob_size) co_return co_await small_serves_.take(options_.peer_queue_timeout);
  if (!get.background) co_return co_await serves_.take(options_.peer_queue_timeout);
  if (*active_relays_ > 0) {
    co_return make_error(ErrorCode::too_many, "this member is busy relaying an upload; try another member");
  }
  co_return co_await bulk_serves_.take(io::Duration::zero());
}

io::Task<Result<io::PeerResponse>> PeerBlobServer::on_put(io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, wire::decode_arguments(request.arguments));
  HANSA_CO_TRY(const auto permit, co_await receives_.take(options_.peer_queue_timeout));
  const StagingRegistry::Entry staging(staging_, "peer-", ports_.random);
  HANSA_CO_TRY(auto staged, co_await ports_.blobs.create_staged(staging.id(), arguments.digest.algorithm()));
  auto received =
      co_await blob::append_all(std::move(request.body), staged, arguments.size, options_.send_stall_timeout);
  if (received) {
    auto finished = co_await ports_.blobs.finish(staged, arguments.digest);
    if (finished) co_return io::PeerResponse{.result = wire::encode_receipt(*finished), .body = nullptr};
    received = Result<void>(std::move(finished).error());
  }
  co_await discard_staged(ports_, std::move(staged), staging.id());
  co_return std::move(received).error();
}

}  // namespace hansa::cluster
