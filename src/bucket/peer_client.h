// Finds the node whose cache should supply a blob, and reads a range from it or joins its chain. storage.cc has the
// other side. Private to this module. The functions may be called from any executor.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/io/peer_deadline.h"
#include "base/io/peer_network.h"
#include "base/json_fields.h"
#include "bucket/storage.h"
#include "store/blob/chain/group.h"

namespace hansa::bucket {

// In a larger cluster, only the nodes that rank highest for the digest are asked.
inline constexpr std::size_t max_asked_peers = 8;
inline constexpr io::Duration peer_find_timeout = std::chrono::milliseconds(500);

// Limits one step of a transfer from `peer`. The bucket then takes over.
template <class T>
io::Task<Result<T>> within_peer_timeout(const Peers& peers, const io::NodeId& peer, io::Task<Result<T>> step) {
  if (peers.records == nullptr) return io::with_deadline(io::peer_deadline, std::move(step));
  return io::with_peer_deadline(*peers.records, peer, std::move(step));
}

struct FindArguments {
  oci::Digest digest;
};
void for_fields(Is<FindArguments> auto& arguments, auto field) {
  field("digest", arguments.digest);
}

struct FindResult {
  bool cached = false;
};
void for_fields(Is<FindResult> auto& result, auto field) {
  field("cached", result.cached);
}

struct GetArguments {
  Object object;  // Without its checksums.
  Span span;
  bool fill = false;  // The peer should fetch the blob from the bucket if it lacks it.
};
void for_fields(Is<GetArguments> auto& arguments, auto field) {
  field("store", arguments.object.store);
  field("key", arguments.object.key);
  field("digest", arguments.object.digest);
  field("size", arguments.object.size);
  field("offset", arguments.span.offset);
  field("end", arguments.span.end);
  field("fill", arguments.fill);
}

struct ChainArguments {
  Object object;  // Without its checksums.
  chain::Request request = {};
};
void for_fields(Is<ChainArguments> auto& arguments, auto field) {
  field.required("store", arguments.object.store);
  field.required("key", arguments.object.key);
  field.required("digest", arguments.object.digest);
  field.required("size", arguments.object.size);
  field.required("request", arguments.request);
}

inline blob::FetchKey key_of(const Object& object) {
  return {.digest = object.digest, .domain = object.store};
}

struct ChosenPeer {
  io::NodeId id;
  bool fills = false;  // It does not have the blob yet, and reads it from the bucket for all nodes.
};

// Returns a node that has the blob cached. If none has and `may_fill` is set, returns the node that the digest selects,
// unless that is this one or does not answer.
io::Task<std::optional<ChosenPeer>> choose_peer(const Peers& peers, oci::Digest digest, bool may_fill);

// Returns the bytes of `span`, which the caller must verify. Fails like within_peer_timeout().
io::Task<Result<std::shared_ptr<io::ByteSource>>> get_from_peer(const Peers& peers, ChosenPeer peer, Object object,
                                                                Span span);

// Returns the group for the chains of `object`, or null if this node is alone. `peer` is the result of choose_peer(),
// and `on_peer_bytes` counts the bytes that arrive from other nodes. `peers` must outlive the group.
std::shared_ptr<chain::Group> make_group(const Peers& peers, Object object, std::optional<ChosenPeer> peer,
                                         std::function<void(std::size_t)> on_peer_bytes);

}  // namespace hansa::bucket
