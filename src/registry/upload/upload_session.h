// UploadSession is one blob upload on the node that owns it. append() writes request bodies to a staged file and relays
// them to a peer. commit() turns the staged file into a blob and links it to the repository.
//
// Thread safety: a request must acquire the session from UploadSessions, which grants it to one request at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "io/random.h"
#include "registry/committer.h"
#include "registry/registry.h"
#include "registry/upload/upload_replica.h"

namespace hansa::registry {

class UploadSessions;

// The dependencies shared by all sessions of a node. They must outlive the sessions.
struct SessionDependencies {
  catalog::Catalog& catalog;
  blob::BlobStore& blobs;
  Committer& committer;
  cluster::Relays* relays;  // Null on a single node.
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
    // The blob is in the blob store, but is not yet known to be linked to the repository.
    stored,
    // The blob is linked. The session is remembered for a while, so that a repeated PUT succeeds.
    finished,
  };

  struct AppendOptions {
    std::optional<ChunkRange> range;
    // The digest of the whole blob. It is set if this body is the last, and commit() must then follow.
    std::optional<oci::Digest> final_digest;
    // False if the client has not been given the session id and therefore cannot resume the upload.
    bool resumable = true;
  };

  // The bytes that append() has left for commit() to write. If a small blob arrives entirely in the last request, it is
  // written and synced in one step (ADR 13). In all other cases the string is empty.
  using DeferredBytes = std::string;

  // `client` is the quota_key() to which the session is charged.
  UploadSession(UploadSessions& table, const SessionDependencies& deps, std::string id, std::string client)
      : table_(table), deps_(deps), id_(std::move(id)), client_(std::move(client)), replica_(deps.relays) {}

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
  std::uint64_t size() const { return staged_ ? staged_->size() : stored_size_; }
  // Returns the number of bytes received before the current request.
  std::uint64_t size_before_request() const { return usage_.size_at_release; }
  // Returns the digest of the blob. Requires the state stored or finished.
  const oci::Digest& digest() const { return digest_; }
  // Returns the ownership term, which increases when a node takes over the session (session_search.h).
  std::uint64_t term() const { return term_; }
  UploadReplica& replica() { return replica_; }

  // Appends a request body. Bytes that arrived before an error are kept. Fails with ErrorCode::range if the body does
  // not continue at size(), or may not. Requires is_staged().
  io::Task<Result<DeferredBytes>> append(AppendOptions options, io::ByteSource& body);

  // Verifies the digest, stores the blob and links it to the repository. After an error the call may be repeated unless
  // the session is closed. The session is still staged if the blob could not be stored.
  io::Task<Result<void>> commit(oci::RepositoryName repository, oci::Digest digest, DeferredBytes deferred);

  // Records that the client knows the current size, so that a body without a range is appended again.
  void confirm_offset();

  // Returns the ErrorCode::range error for the state offset_unconfirmed.
  Error offset_unconfirmed_error() const;

  // Deletes the staged data here and on the peer, and removes the session from the table.
  io::Task<Result<void>> discard();

  // Discards a session that another node has taken over. Always fails, with the error to return to the client.
  io::Task<Result<void>> abandon();

 private:
  friend class UploadSessions;

  // The table's bookkeeping, which it modifies under its mutex.
  struct Usage {
    bool acquired = false;
    bool for_handover = false;  // The session is not acquired for a request, so its idle time continues.
    blob::TickNumber last_used = 0;
    std::uint64_t size_at_release = 0;
    std::uint64_t charged_bytes = 0;  // The bytes that count against the quotas.
  };

  bool clustered() const { return deps_.relays != nullptr; }
  void open(std::shared_ptr<blob::StagedBlob> staged);
  void close();
  // Replaces the staged file by an empty one.
  io::Task<Result<void>> restart();
  // Runs copy_body() with a relay to a peer.
  io::Task<Result<DeferredBytes>> replicate_body(AppendOptions options, io::ByteSource& body);
  // Copies the body to the staged file and to `relay`.
  io::Task<Result<DeferredBytes>> copy_body(const AppendOptions& options, io::ByteSource& body,
                                            UploadReplica::Stream& relay);
  // Reads the next bytes of the body and charges them to the quotas.
  io::Task<Result<std::size_t>> read_within_quota(io::ByteSource& body, Bytes out);
  // Verifies and syncs the staged file, here and on the peer in parallel.
  io::Task<Result<StoredBlob>> store(oci::Digest digest, DeferredBytes deferred);
  // Renews the receipt for a blob that an earlier commit() stored.
  io::Task<Result<StoredBlob>> renew_stored();

  UploadSessions& table_;
  const SessionDependencies& deps_;
  const std::string id_;
  const std::string client_;
  State state_ = State::closed;
  std::shared_ptr<blob::StagedBlob> staged_;
  oci::Digest digest_;
  std::uint64_t stored_size_ = 0;
  UploadReplica replica_;
  std::uint64_t term_ = 0;
  Usage usage_;
};

}  // namespace hansa::registry
