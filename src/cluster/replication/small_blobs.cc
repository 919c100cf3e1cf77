#include "cluster/replication/small_blobs.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <utility>
#include <vector>

#include "base/io/batcher.h"
#include "base/io/peer_deadline.h"
#include "base/io/scope.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/small_blob_wire.h"

namespace hansa::cluster {
namespace {

// It is short, because it adds to the time in which the verbs for single blobs notice that a peer is frozen.
constexpr io::Duration batch_timeout = std::chrono::seconds(1);
// Only backfills and the search index fetch in batches, so no push or pull waits for this.
constexpr io::Duration fetch_batch_wait = std::chrono::milliseconds(10);
// How long a peer receives no batches after one has failed.
constexpr io::Duration pause_after_failed_batch = std::chrono::seconds(10);
// How long the batches of pushes go to the same peer before the ranking of the peers decides again.
constexpr io::Duration batch_target_period = std::chrono::milliseconds(200);

struct OutgoingBlob : wire::SizedBlob {
  std::string content;
};

template <class Blob>
bool fits_request(std::span<const Blob> batch, const Blob& blob) {
  std::uint64_t bytes = blob.size;
  for (const Blob& other : batch) bytes += other.size;
  return batch.size() < wire::max_batch_blobs && bytes <= wire::max_batch_bytes;
}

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

// The batches for one peer.
class SmallBlobClient::Peer {
 public:
  using Receipt = std::optional<catalog::ReplicaReceipt>;
  using Content = std::optional<std::string>;

  Peer(const ReplicationPorts& ports, io::NodeId id)
      : puts(ports.clock, fits_request<OutgoingBlob>,
             [this](auto batch) { return guard(put(std::move(batch)), put_timeout()); }),
        gets(
            ports.clock, fits_request<wire::SizedBlob>,
            [this](auto batch) { return guard(get(std::move(batch)), batch_timeout); }, fetch_batch_wait),
        ports_(ports),
        id_(std::move(id)) {}

  bool is_paused() const { return ports_.clock.monotonic() < paused_until_.load(); }

  io::Batcher<OutgoingBlob, Receipt> puts;
  io::Batcher<wire::SizedBlob, Content> gets;

 private:
  io::Duration put_timeout() const { return ports_.catalog.peer_records().with_syncs(id_, batch_timeout); }

  // Limits the duration of a request, and begins the pause if it fails.
  template <class T>
  io::Task<Result<T>> guard(io::Task<Result<T>> request, io::Duration timeout) {
    auto result = co_await io::with_deadline(timeout, std::move(request));
    if (result || result.error().code == ErrorCode::cancelled) co_return result;
    paused_until_ = ports_.clock.monotonic() + pause_after_failed_batch;
    ports_.log.debug("failed to transfer a batch of small blobs; transferring them one by one",
                     {{"node", id_.value()}, {"error", result.error().message}});
    co_return result;
  }

  io::Task<Result<std::vector<Receipt>>> put(std::vector<OutgoingBlob> batch) {
    const std::vector<wire::SizedBlob> blobs(batch.begin(), batch.end());
    std::string bytes;
    for (const OutgoingBlob& blob : batch) bytes += blob.content;
    io::PeerRequest request{
        .verb = "blob.put_many", .arguments = wire::encode_blob_list(blobs), .body = wire::body_of(std::move(bytes))};
    HANSA_CO_TRY(const auto response, co_await ports_.peers.call(id_, std::move(request)));
    co_return wire::decode_receipts(response.result, blobs.size());
  }

  io::Task<Result<std::vector<Content>>> get(std::vector<wire::SizedBlob> batch) {
    io::PeerRequest request{.verb = "blob.get_many", .arguments = wire::encode_blob_list(batch), .body = nullptr};
    HANSA_CO_TRY(auto response, co_await ports_.peers.call(id_, std::move(request)));
    HANSA_CO_TRY(const auto found, wire::decode_found(response.result, batch.size()));
    // The body has no bytes of the blobs that the peer lacks.
    for (std::size_t i = 0; i < batch.size(); ++i) batch[i].size = found[i] ? batch[i].size : 0;
    HANSA_CO_TRY(auto contents, co_await wire::read_contents(std::move(response.body), std::move(batch)));
    std::vector<Content> outcomes(found.size());
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (found[i]) outcomes[i] = std::move(contents[i]);
    }
    co_return outcomes;
  }

  const ReplicationPorts ports_;
  const io::NodeId id_;
  std::atomic<io::MonotonicTime> paused_until_;
};

SmallBlobClient::SmallBlobClient(const ReplicationPorts& ports) : ports_(ports) {}

SmallBlobClient::~SmallBlobClient() = default;

SmallBlobClient::Peer& SmallBlobClient::peer_of(const io::NodeId& id) {
  const MutexLock guard(mutex_);
  auto& peer = peers_[id];
  if (!peer) peer = std::make_unique<Peer>(ports_, id);
  return *peer;
}

void SmallBlobClient::prefer_current_target(std::span<MemberState> targets) {
  if (targets.empty()) return;
  const io::MonotonicTime now = ports_.clock.monotonic();
  const MutexLock guard(mutex_);
  const auto current = std::ranges::find(targets, target_, &MemberState::id);
  if (now < target_until_ && current != targets.end() && current->alive) {
    std::rotate(targets.begin(), current, current + 1);
    return;
  }
  target_ = targets.front().id;
  target_until_ = now + batch_target_period;
}

io::Task<std::optional<catalog::ReplicaReceipt>> SmallBlobClient::store(io::NodeId peer, oci::Digest digest,
                                                                        std::uint64_t size) {
  Peer& to = peer_of(peer);
  if (size > max_small_blob_size || to.is_paused()) co_return std::nullopt;
  auto content = co_await read_small_blob(ports_.blobs, digest, size);
  if (!content) co_return std::nullopt;
  OutgoingBlob blob{{.digest = std::move(digest), .size = size}, *std::move(content)};
  auto receipt = co_await to.puts.submit(std::move(blob));
  co_return std::move(receipt).value_or(std::nullopt);
}

io::Task<std::optional<std::string>> SmallBlobClient::fetch(io::NodeId peer, oci::Digest digest, std::uint64_t size) {
  Peer& from = peer_of(peer);
  if (size > max_small_blob_size || from.is_paused()) co_return std::nullopt;
  wire::SizedBlob blob{.digest = std::move(digest), .size = size};
  auto content = co_await from.gets.submit(std::move(blob));
  co_return std::move(content).value_or(std::nullopt);
}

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
  HANSA_CO_TRY(auto contents,
               co_await io::with_deadline(io::peer_deadline, wire::read_contents(std::move(request.body), blobs)));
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
