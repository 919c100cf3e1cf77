// UploadSession is one blob upload on the node that owns it. append() stages request bodies in the blob plane and,
// on replicated disks, relays them to a peer. commit() turns the staged bytes into a blob and links it to the
// repository. For a large upload, both finish the work after the last byte even if the client leaves (ADR 109).
//
// Thread safety: a request must acquire the session from UploadSessions, which grants it to one request at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/io/random.h"
#include "base/log.h"
#include "catalog/running_pushes.h"
#include "registry/plane/blob_plane.h"
#include "registry/registry.h"
#include "registry/upload/upload_replica.h"

namespace hansa::registry {

class Hooks;
class StagingSpace;
class UploadSessions;

// The dependencies shared by all sessions of a node. They must outlive the sessions.
struct SessionDependencies {
  catalog::Catalog& catalog;
  BlobPlane& plane;
  const UploadRelaying* relaying;  // Null unless the plane relays uploads.
  StagingSpace& space;
  catalog::RunningPushes& pushes;
  const Hooks* hooks;  // May be null.
  io::Random& random;
  Logger& log;
};

class UploadSession {
 public:
  // A successful upload passes through closed, receiving, stored and finished. The other three states restrict where
  // the next body may be written. A request with the correct Content-Range, or a status request, ends the restriction.
  enum class State {
    // The session has no data, because it is still being opened or has been discarded.
    closed,
    // The next body is appended to the staged file.
    receiving,
    // The first body, which had no range, was interrupted. Clients resend such a body in full, so the next body without
    // a range replaces the staged bytes.
    first_body_interrupted,
    // A later body without a range was interrupted. Another body without a range leads to offset_unconfirmed, because
    // only the client knows where that body starts.
    later_body_interrupted,
    // The client may assume another offset than the staged size, for example after a takeover. Bytes without a range
    // are rejected.
    offset_unconfirmed,
    // The plane has stored the blob, but it is not yet known to be linked to the repository.
    stored,
    // The blob is linked. The session is remembered for a while, so that a repeated PUT succeeds.
    finished,
  };

  struct AppendOptions {
    const oci::RepositoryName& repository;
    std::optional<ChunkRange> range;
    // The digest of the whole blob. It is set if this body is the last, and commit() must then follow.
    std::optional<oci::Digest> final_digest;
    // False if the client has not been given the session id and therefore cannot resume the upload.
    bool resumable = true;
    std::uint64_t declared_size = 0;  // Of this body, or 0 if it is unknown.
  };

  // `client` is the quota_key() to which the session is charged.
  UploadSession(UploadSessions& table, const SessionDependencies& deps, std::string id, std::string client)
      : table_(table),
        deps_(deps),
        id_(std::move(id)),
        client_(std::move(client)),
        replica_(deps.relaying != nullptr ? &deps.relaying->relays : nullptr) {}

  const std::string& id() const { return id_; }
  const std::string& client() const { return client_; }
  State state() const { return state_; }
  // Returns true if the session has a staged file, which is the case in all states but closed, stored and finished.
  bool is_staged() const { return staged_ != nullptr; }
  // Returns false if the staged file cannot be used for another attempt. Requires is_staged().
  bool staged_file_usable() const { return staged_->usable(); }
  // Return the digest algorithm and the description of this upload for a relay. Both require is_staged().
  oci::Algorithm algorithm() const { return staged_->algorithm(); }
  cluster::RelayedUpload relayed_upload(bool resumable) const;
  // Returns the number of bytes received.
  std::uint64_t size() const { return staged_ ? staged_->size() : stored_.size; }
  // Returns the number of bytes received before the current request.
  std::uint64_t size_before_request() const { return usage_.size_at_release; }
  // Returns the digest of the blob. Requires the state stored or finished.
  const oci::Digest& digest() const { return stored_.digest; }
  // Returns the ownership term, which increases when a node takes over the session (session_search.h).
  std::uint64_t term() const { return term_; }
  UploadReplica& replica() { return replica_; }

  // Appends a request body. Bytes that arrived before an error are kept, unless the plane has lost them or
  // end_if_refused() discards the session. Fails with ErrorCode::range if the body's range does not start at size(), or
  // if it has no range and the State requires one. Requires is_staged().
  io::Task<Result<void>> append(AppendOptions options, io::ByteSource& body);

  // Verifies the digest, stores the blob and links it to the repository. After an error the call may be repeated unless
  // the session is closed. The session is still staged if the blob could not be stored.
  io::Task<Result<void>> commit(oci::RepositoryName repository, oci::Digest digest, AllowedBy allowed);

  // Records that the client knows the current size, so that a body without a range is appended again.
  void confirm_offset();

  // Returns the ErrorCode::range error for the state offset_unconfirmed.
  Error offset_unconfirmed_error() const;

  // Discards the session if `error` is ErrorCode::too_large, or is ErrorCode::out_of_space and more than
  // max_kept_after_refusal bytes are staged. Clients neither resume nor cancel after these errors, so the bytes would
  // only take space from other uploads. Returns the error for the client.
  io::Task<Error> end_if_refused(Error error);

  // Deletes the staged data here and on the peer, and removes the session from the table.
  io::Task<Result<void>> discard();

  // Discards a session that another node has taken over. Always fails, with the error to return to the client.
  io::Task<Result<void>> abandon();

 private:
  friend class UploadSessions;
  class ChargedBody;

  // The table's bookkeeping, which it modifies under its mutex.
  struct Usage {
    bool acquired = false;
    bool for_handover = false;  // The session is not acquired for a request, so its idle time continues.
    bool began_through_proxy = false;
    blob::TickNumber last_used = 0;
    std::uint64_t size_at_release = 0;
    std::uint64_t charged_bytes = 0;  // The bytes that count against the quotas.
    io::BootTime idle_since;
    std::optional<oci::RepositoryName> repository;  // Unknown until the first request on this node.
  };

  bool relayed() const { return deps_.relaying != nullptr; }
  void open(std::shared_ptr<StagedContent> staged);
  void close();
  // Replaces the staged file by an empty one.
  io::Task<Result<void>> restart(const oci::RepositoryName& repository, oci::Algorithm algorithm);
  // Asks the UploadHook whether the upload may reach `size` bytes.
  io::Task<Result<void>> check_growth(const AppendOptions& options, std::uint64_t size);
  // Applies the State's rule on where the next body starts, which may discard the staged bytes.
  io::Task<Result<void>> prepare_offset(const AppendOptions& options);
  // Starts a relay if the body needs one and none is running. Returns true if the body should be relayed.
  io::Task<bool> begin_relay(const AppendOptions& options);
  // Sets the State after a body that began at `start` has failed. Always fails, with the error for the client.
  io::Task<Result<void>> note_failed_body(const AppendOptions& options, std::uint64_t start, Error error);
  // Waits until the peer has the body that `relay` has passed on, and with `catch_up` also all earlier bytes.
  io::Task<Result<void>> await_replica(UploadReplica::Stream& relay, bool catch_up);
  // Reads the next bytes of the body and charges them to the quotas.
  io::Task<Result<std::size_t>> read_within_quota(io::ByteSource& body, Bytes out);
  io::Task<Result<void>> store_and_link(oci::RepositoryName repository, oci::Digest digest, AllowedBy allowed);
  // Verifies and syncs the staged file, here and on the peer in parallel.
  io::Task<Result<StoredBlob>> store(oci::Digest digest);
  // Prepares a blob that an earlier commit() stored for another attempt.
  io::Task<Result<StoredBlob>> renew_stored();

  UploadSessions& table_;
  const SessionDependencies& deps_;
  const std::string id_;
  const std::string client_;
  State state_ = State::closed;
  std::shared_ptr<StagedContent> staged_;
  StoredBlob stored_;  // Valid in the states stored and finished.
  UploadReplica replica_;
  std::uint64_t term_ = 0;
  Usage usage_;
};

}  // namespace hansa::registry
