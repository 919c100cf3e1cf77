// PeerDispatch routes each request of the peer protocol to the handler of its verb. An unknown verb fails with
// ErrorCode::unsupported, so a newer member can detect what an older one does not implement.
//
// Arguments and results are compact JSON objects with the following fields ("?" means optional):
//
//   ping            {} -> {node, boot, leaving, backlog?, cut?, load?, error?, changes?, condition?, reached?,
//                          reaches_others?, speed?}
//                   Only stateless nodes add `load`. `error` says why the peer cannot reach the caller. If it can,
//                   `reached` is the caller's boot nonce. See HeartbeatMonitor::Report for the other fields.
//                   In a large cluster, `changes` maps the members whose state has just changed to that state.
//   echo            {} + body -> {} + the same bytes
//                   Measures the link. See speed/speed_comparison.h.
//   blob.get        {digest, offset, length?, repair?} -> {size} + the bytes of a replica
//                   See GetOptions in replication/blob_wire.h. The handler never starts a fetch of its own (T9).
//   blob.chain      {digest, request} -> a chain::Reply + the bytes, if it has a size
//                   A report to the tracker of a chain, or a read from a source. See store/blob/chain/messages.h.
//   blob.put        {digest, size} + body -> {node, disk, tick}
//                   The result is a receipt (H1). The handler never waits for a third node (T8).
//   blob.receipt    {digest} -> {node, disk, tick}
//                   Fails with not_found if the peer does not have the blob.
//   blob.confirm    {layout, digests} -> [{digest, disk, tick}]
//                   See placement/replica_confirmer.h. Fails with conflict if the peer's layout is another one.
//   blob.put_many   {blobs: [{digest, size}]} + their bytes -> {receipts: [{node, disk, tick} or null]}
//   blob.get_many   {blobs: [{digest, size}]} -> {found: [boolean]} + the bytes of those found
//                   These two carry small blobs. See replication/small_blob_wire.h.
//   cache.find      {digest} -> {cached}
//   cache.get       {store, key, digest, size, offset, end, fill} -> {} + the bytes from `offset` up to `end`
//   cache.chain     {store, key, digest, size, request} -> as for blob.chain
//                   These three share the caches of stateless nodes. See bucket/storage.cc.
//   relay.append    {id, algorithm, term, keep, offset} + body -> {size}
//                   Carries bytes of an unfinished upload. Fails with conflict if another member has taken it over.
//   relay.finish    {id, digest, size} -> {node, disk, tick}
//   relay.drop      {id} -> {size}
//   manifest.find   {repository, reference} -> {digest, mediaType, size}
//                   The peer runs a barrier of its own before the lookup.
//   account.get     {key} -> {value}
//                   Reads an account record after a barrier. The value is empty if the record is absent.
//   upload.status, upload.append, upload.finish, upload.cancel
//                   {user, repository, session, first?, last?, digest?} + body -> {received} or {elsewhere}
//                   `elsewhere` is the id of the member to try instead.
//   upload.find     {user, repository, session} -> {term, open, received}
//                   Reports what the peer has of the upload.
//   upload.adopt    {session, client, algorithm, term, size, state} -> {}
//                   The peer becomes the owner of an upload of a draining node (registry/upload/session_handover.h).
//   view.size       {} -> {bytes, slow}
//   view.copy       {} -> {revision, bytes, salt} + a SQLite file (host/node/view_transfer.h)
//   view.part       {after, to, head, revision, sums} -> {head, revision, sums}
//                   See host/node/view_exchange.h.
//
// Thread safety: call on() only while the node is being set up. After that, handle() may be called from any thread.
#pragma once

#include <map>
#include <string>

#include "base/io/peer_network.h"

namespace hansa::cluster {

class PeerDispatch {
 public:
  void on(std::string verb, io::PeerNetwork::Handler handler) { handlers_[std::move(verb)] = std::move(handler); }

  io::Task<Result<io::PeerResponse>> handle(io::NodeId from, io::PeerRequest request) const {
    const auto known = handlers_.find(request.verb);
    if (known == handlers_.end()) {
      co_return make_error(ErrorCode::unsupported, "this member does not support the peer verb " + request.verb);
    }
    co_return co_await known->second(std::move(from), std::move(request));
  }

 private:
  std::map<std::string, io::PeerNetwork::Handler> handlers_;
};

}  // namespace hansa::cluster
