// UploadService opens upload sessions and executes the requests for sessions that this node owns. UploadRouter decides
// which node that is. The behaviour that clients see is documented in registry.h.
//
// Thread safety: all methods may be called concurrently. The dependencies must outlive the service.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/replication/quorum_writer.h"
#include "registry/registry.h"
#include "registry/upload/session_search.h"
#include "registry/upload/sessions.h"

namespace hansa::registry {

enum class UploadVerb { status, append, finish, cancel };

inline constexpr std::array all_upload_verbs{UploadVerb::status, UploadVerb::append, UploadVerb::finish,
                                             UploadVerb::cancel};

// Returns the name of the verb in the peer protocol.
constexpr std::string_view wire_name(UploadVerb verb) {
  switch (verb) {
    case UploadVerb::status: return "upload.status";
    case UploadVerb::append: return "upload.append";
    case UploadVerb::finish: return "upload.finish";
    case UploadVerb::cancel: return "upload.cancel";
  }
  std::unreachable();
}

// A request for an existing upload session, in the form in which nodes forward it to each other.
// The node that received the request from the client has already checked the user's permissions.
struct UploadRequest {
  UploadVerb verb;
  oci::RepositoryName repository;
  std::string user;
  std::string session;
  std::optional<ChunkRange> range = std::nullopt;
  std::optional<oci::Digest> digest = std::nullopt;  // Set if and only if the verb is `finish`.
  AllowedBy allowed = AllowedBy::configuration;
  std::uint64_t declared_size = 0;  // Of the body, or 0 if it is unknown.
};

class UploadService {
 public:
  struct Dependencies {
    catalog::Catalog& catalog;
    UploadSessions& sessions;
    BlobPlane& plane;
    SessionSearch* search;          // Null unless uploads are relayed.
    cluster::QuorumWriter* writer;  // Null unless uploads are relayed.
    Logger& log;
  };
  explicit UploadService(Dependencies deps) : deps_(deps) {}

  // Implements Registry::begin_upload().
  io::Task<Result<UploadStatus>> begin(auth::Access who, oci::RepositoryName repository, oci::Algorithm algorithm);

  // Implements Registry::push_blob().
  io::Task<Result<void>> push(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                              io::ByteSource& body);

  // Executes a request on a local session. For `finish` and `cancel`, the result reports 0 bytes received.
  io::Task<Result<UploadStatus>> execute(UploadRequest request, io::ByteSource& body);

  // Returns true if `request` is a `finish` whose blob is already in the repository, as after a repeated PUT (H12), and
  // renews the blob's grace period. Fails with ErrorCode::unavailable if the blob is linked but its data is missing.
  io::Task<Result<bool>> is_already_committed(const UploadRequest& request);

 private:
  io::Task<Result<UploadSessions::Handle>> open_session(auth::Access who, oci::RepositoryName repository,
                                                        oci::Algorithm algorithm);
  io::Task<Result<UploadStatus>> status(const UploadRequest& request);
  io::Task<Result<UploadStatus>> append(const UploadRequest& request, io::ByteSource& body);
  io::Task<Result<void>> finish(const UploadRequest& request, io::ByteSource& body);
  io::Task<Result<void>> cancel(const UploadRequest& request);
  // Abandons the session and fails if another node has taken it over.
  io::Task<Result<void>> check_still_owner(UploadSession& session, const UploadRequest& request);
  io::Task<Result<void>> finish_without_session(const UploadRequest& request, Error error);
  io::Task<Result<void>> finish_again(UploadSession& session, const UploadRequest& request);
  io::Task<Result<void>> handle_append_failure(UploadSession& session, const UploadRequest& request, Error error);
  // Decides on the response, and on whether to keep the session, after the staged bytes could not be stored.
  io::Task<Result<void>> handle_store_failure(UploadSession& session, const UploadRequest& request, Error error);

  const Dependencies deps_;
};

}  // namespace hansa::registry
