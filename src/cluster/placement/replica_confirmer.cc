#include "cluster/placement/replica_confirmer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/json.h"
#include "cluster/replication/blob_transfer.h"

namespace hansa::cluster {
namespace {

// Each request may read many files, so few run at a time. This bounds the load that a rebalancing puts on the disk.
constexpr std::size_t max_confirming = 2;
constexpr io::Duration confirm_queue_timeout = std::chrono::seconds(2);
constexpr io::Duration confirm_timeout = std::chrono::seconds(10);
constexpr std::uint64_t slowest_confirm_rate = 10 * MiB;  // Bytes per second. It extends confirm_timeout.
constexpr std::uint64_t confirm_piece = 8 * MiB;          // Bytes that are verified in one blocking call.

Error malformed_confirmation(const std::string& what) {
  return make_error(ErrorCode::invalid, Subject::request, "a peer sent a malformed blob.confirm " + what);
}

Result<oci::Digest> confirmed_digest(const Json& json) {
  if (!json.is_string()) return malformed_confirmation("digest");
  return oci::Digest::parse(json.get_ref<const std::string&>());
}

Result<ReplicaConfirmer::Confirmations> decode_confirmations(const io::NodeId& member, const std::string& text) {
  const auto json = parse_json(text);
  if (!json.is_array()) return malformed_confirmation("response");
  ReplicaConfirmer::Confirmations confirmations;
  for (const Json& entry : json) {
    if (!entry.is_object()) return malformed_confirmation("response");
    HANSA_TRY(const auto digest, oci::Digest::parse(json_string(entry, "digest")));
    confirmations[digest] = {
        .node = member.value(), .disk = json_string(entry, "disk"), .tick = json_number(entry, "tick")};
  }
  return confirmations;
}

}  // namespace

ReplicaConfirmer::ReplicaConfirmer(const ReplicationPorts& ports, PeerSelector& selector)
    : ports_(ports), selector_(selector), confirming_("confirming replicas for peers", max_confirming) {}

void ReplicaConfirmer::serve(PeerDispatch& dispatch) {
  dispatch.on("blob.confirm", [this](io::NodeId, io::PeerRequest request) { return on_confirm(std::move(request)); });
}

io::Task<Result<ReplicaConfirmer::Confirmations>> ReplicaConfirmer::ask(io::NodeId member,
                                                                        const catalog::ClusterLayout& layout,
                                                                        std::vector<blob::StoredBlob> blobs) {
  // The operation id identifies the layout even after a restore of the metadata, which may repeat a number.
  Json arguments = {{"layout", layout.operation}, {"digests", Json::array()}};
  std::uint64_t bytes = 0;
  for (const blob::StoredBlob& blob : blobs) {
    arguments["digests"].push_back(blob.digest.text());
    bytes += blob.size;
  }
  const io::Duration timeout = ports_.catalog.peer_records().with_syncs(member, confirm_timeout) +
                               std::chrono::seconds(bytes / slowest_confirm_rate);
  HANSA_CO_TRY(const auto response,
               co_await call_peer(ports_.peers, timeout, member, "blob.confirm", arguments.dump()));
  co_return decode_confirmations(member, response.result);
}

io::Task<Result<io::PeerResponse>> ReplicaConfirmer::on_confirm(io::PeerRequest request) {
  const auto json = parse_json(request.arguments);
  const auto digests = json.find("digests");
  if (digests == json.end() || !digests->is_array() || digests->size() > max_confirmed_blobs) {
    co_return malformed_confirmation("request");
  }
  HANSA_CO_TRY(const auto permit, co_await confirming_.take(confirm_queue_timeout));
  // The layout is read before the files. A drop that this node decided under an older layout has then either happened
  // or will be refused.
  HANSA_CO_TRY(const auto placement, selector_.placement());
  if (find_json_string(json, "layout") != placement->layout().operation) {
    co_return make_error(ErrorCode::conflict, "the two members do not have the same layout yet");
  }
  Json confirmed = Json::array();
  for (const Json& entry : *digests) {
    HANSA_CO_TRY(const auto digest, confirmed_digest(entry));
    // If the replica is a substitute, its receipt ends this node's own attempt to drop it.
    const auto receipt = co_await confirm(digest);
    if (!receipt && receipt.error().code == ErrorCode::cancelled) co_return receipt.error();
    if (receipt) confirmed.push_back({{"digest", digest.text()}, {"disk", receipt->disk}, {"tick", receipt->tick}});
  }
  co_return io::PeerResponse{.result = confirmed.dump(), .body = nullptr};
}

// The store reports a corrupt file to the replicator, which fetches it again while the caller still has its replica.
io::Task<Result<blob::DurabilityReceipt>> ReplicaConfirmer::confirm(oci::Digest digest) {
  HANSA_CO_TRY(const auto reader, co_await ports_.blobs.open(digest));
  for (std::uint64_t offset = 0; offset < reader->size(); offset += confirm_piece) {
    HANSA_CO_RETURN_IF_ERROR(co_await reader->verify(offset, std::min(confirm_piece, reader->size() - offset)));
  }
  co_return co_await ports_.blobs.renew_receipt(digest);
}

}  // namespace hansa::cluster
