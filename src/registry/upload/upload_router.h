// UploadRouter delivers each request for an existing upload session to the node that owns the session.
//
// The node that receives a request from the client checks the permissions. If it does not own the session, it forwards
// the request with the user's name, and the owner trusts that name. If uploads are relayed and the last known
// owner does not respond, SessionSearch chooses a new one (docs/design/replication.md). Otherwise a session stays with
// the node that opened it, and ends with that node.
//
// Thread safety: all methods may be called concurrently. The dependencies must outlive the router.
#pragma once

#include <optional>

#include "cluster/peer_dispatch.h"
#include "registry/upload/session_handover.h"
#include "registry/upload/upload_service.h"

namespace hansa::registry {

class UploadRouter {
 public:
  struct Cluster {
    catalog::Catalog& catalog;
    io::PeerNetwork& peers;
    const cluster::Membership& members;
    const cluster::HeartbeatMonitor& heartbeats;
  };
  struct Failover {
    cluster::Relays& relays;
    SessionSearch& search;
    SessionHandover& handover;
  };
  // Without `cluster`, all requests go to `local`. `failover` requires `cluster`.
  UploadRouter(UploadService& local, UploadSessions& sessions, std::optional<Cluster> cluster,
               std::optional<Failover> failover)
      : local_(local), sessions_(sessions), cluster_(cluster), failover_(failover) {}

  // These methods implement Registry::push_blob(), begin_upload(), upload_status(), append_upload(), finish_upload()
  // and cancel_upload().
  io::Task<Result<void>> push(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                              io::ByteSource& body);
  io::Task<Result<UploadStatus>> begin(auth::Access who, oci::RepositoryName repository, oci::Algorithm algorithm);
  io::Task<Result<UploadStatus>> status(auth::Access who, oci::RepositoryName repository, std::string session);
  io::Task<Result<UploadStatus>> append(auth::Access who, oci::RepositoryName repository, std::string session,
                                        std::optional<ChunkRange> range, io::ByteSource& body);
  io::Task<Result<void>> finish(auth::Access who, oci::RepositoryName repository, std::string session,
                                std::optional<ChunkRange> range, io::ByteSource& body, oci::Digest digest);
  io::Task<Result<void>> cancel(auth::Access who, oci::RepositoryName repository, std::string session);

  // Registers the handlers of the peer verbs upload.* and of takeovers that a relay reports. Requires a cluster.
  void serve(cluster::PeerDispatch& dispatch);

 private:
  io::Task<Result<void>> push_in_session(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                         io::ByteSource& body);
  // Checks the permissions, sets `request.user` and executes the request on the owner. `body` may be null.
  io::Task<Result<UploadStatus>> route(auth::Access who, UploadRequest request, io::ByteSource* body);
  io::Task<Result<UploadStatus>> route_to_owner(UploadRequest request, io::ByteSource* body, io::NodeId opened_by);
  // Routes a request for a session of another node that cannot move.
  io::Task<Result<UploadStatus>> route_to_opener(UploadRequest request, io::ByteSource* body, io::NodeId opened_by);
  // Searches for the session's owner. Returns nullopt if there is none because the upload is already committed.
  io::Task<Result<std::optional<io::NodeId>>> find_owner(const UploadRequest& request, io::NodeId opened_by);
  io::Task<Result<io::PeerResponse>> on_forwarded(UploadVerb verb, io::PeerRequest peer_request);
  bool is_responsive(const io::NodeId& node) const;

  UploadService& local_;
  UploadSessions& sessions_;
  const std::optional<Cluster> cluster_;
  const std::optional<Failover> failover_;
};

}  // namespace hansa::registry
