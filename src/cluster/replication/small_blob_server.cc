#include "cluster/replication/small_blob_server.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/scope.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/small_blob_wire.h"

namespace hansa::cluster {
namespace {

// The sender learns the reason of a failure when it repeats the blob with blob.put.
io::Task<void> store_content(blob::BlobStore* blobs, oci::Digest digest, std::string content,
                             std::optional<blob::DurabilityReceipt>* receipt) {
  auto stored = co_await blobs->put(std::move(digest), std::move(content));
  if (stored) *receipt = *std::move(stored);
}

io::Task<void> load_content(blob::BlobStore* blobs, wire::SizedBlob blob, std::optional<std::string>* content) {
  auto loaded = co_await read_small_blob(*blobs, std::move(blob.digest), blob.size);
  if (loaded) *content = *std::move(loaded);
}

}  // namespace

SmallBlobServer::SmallBlobServer(const ReplicationPorts& ports, const ReplicationOptions& options)
    : blobs_(ports.blobs),
      options_(options),
      receives_("receiving small blobs from peers", options.max_receives),
      serves_("serving small blobs to peers", options.max_serves) {}

void SmallBlobServer::serve(PeerDispatch& dispatch) {
  dispatch.on("blob.put_many", [this](io::NodeId, io::PeerRequest request) { return on_put(std::move(request)); });
  dispatch.on("blob.get_many", [this](io::NodeId, io::PeerRequest request) { return on_get(std::move(request)); });
}

io::Task<Result<io::PeerResponse>> SmallBlobServer::on_put(io::PeerRequest request) {
  HANSA_CO_TRY(const auto blobs, wire::decode_blob_list(request.arguments));
  HANSA_CO_TRY(const auto permit, co_await receives_.take(options_.peer_queue_timeout));
  HANSA_CO_TRY(auto contents, co_await io::with_deadline(options_.send_stall_timeout,
                                                         wire::read_contents(std::move(request.body), blobs)));
  std::vector<std::optional<blob::DurabilityReceipt>> receipts(blobs.size());
  io::TaskScope scope((co_await io::current_context()).executor());
  // The fsyncs run concurrently, so that the file system can combine them.
  for (std::size_t i = 0; i < blobs.size(); ++i) {
    scope.spawn("store a small blob", store_content(&blobs_, blobs[i].digest, std::move(contents[i]), &receipts[i]));
  }
  co_await scope.join();
  co_return io::PeerResponse{.result = wire::encode_receipts(receipts), .body = nullptr};
}

io::Task<Result<io::PeerResponse>> SmallBlobServer::on_get(io::PeerRequest request) {
  HANSA_CO_TRY(const auto blobs, wire::decode_blob_list(request.arguments));
  HANSA_CO_TRY(const auto permit, co_await serves_.take(options_.peer_queue_timeout));
  std::vector<std::optional<std::string>> contents(blobs.size());
  io::TaskScope scope((co_await io::current_context()).executor());
  for (std::size_t i = 0; i < blobs.size(); ++i) {
    scope.spawn("load a small blob", load_content(&blobs_, blobs[i], &contents[i]));
  }
  co_await scope.join();
  std::vector<bool> found;
  std::string bytes;
  for (const auto& content : contents) {
    found.push_back(content.has_value());
    if (content) bytes += *content;
  }
  co_return io::PeerResponse{.result = wire::encode_found(found), .body = wire::body_of(std::move(bytes))};
}

}  // namespace hansa::cluster
