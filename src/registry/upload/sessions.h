// UploadSessions is the table of a node's open upload sessions. It issues session ids, grants each session to one
// request at a time, enforces quotas and expires idle sessions.
//
// A session has no stored record. After a restart it is recognised by the MAC in its id, and its staged
// file is reopened and hashed from the start (H12). A session keeps its id when another node takes it over
// (session_search.h). Idle time is measured in GC ticks, unless space is short (staging_space.h).
//
// The number of sessions and their total size are limited, both per node and per client (see quota_key()). Resuming a
// session never fails because of the limit on their number. After a restart a session is charged to its user, and an
// anonymous session is charged to no client.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/random.h"
#include "base/io/rate_limiter.h"
#include "base/key_ring.h"
#include "base/mutex.h"
#include "base/per_client_quota.h"
#include "registry/auth/access.h"
#include "registry/registry.h"
#include "registry/upload/upload_session.h"
#include "registry/upload_space.h"

namespace hansa::registry {

// A proxy may hold back a body until it is complete, so a session that began through a proxy waits this long for its
// first byte. It gets only the usual idle time while more than a quarter of the sessions of its client or of the node
// are taken, because some clients abandon an empty session after each failed mount.
inline constexpr io::Duration max_buffered_body_wait = std::chrono::hours(24);

// SessionIds creates and verifies the ids of upload sessions. An id has the form
//
//   [<node>_]<random>[<token fingerprint>]-<algorithm>-<mac>
//
// and is valid both as a URL path segment and as a file name. The MAC also covers the repository and the user.
//
// Thread safety: immutable.
class SessionIds {
 public:
  // `node` is this node's id, or empty on a single node.
  SessionIds(KeyRing secret, std::string node) : secret_(std::move(secret)), node_(std::move(node)) {}

  std::string make(io::Random& random, const oci::RepositoryName& repository, std::string_view user,
                   oci::Algorithm algorithm, std::string_view token_fingerprint = {}) const;

  // Returns the session's digest algorithm if this registry ever issued `id` for the repository and the user.
  std::optional<oci::Algorithm> verify(const oci::RepositoryName& repository, std::string_view user,
                                       std::string_view id) const;

  // Returns the node that opened the session. Returns nullopt if `id` is invalid or was not issued in a cluster.
  std::optional<std::string> opened_by(const oci::RepositoryName& repository, std::string_view user,
                                       std::string_view id) const;

 private:
  KeyRing secret_;
  std::string node_;
};

struct SessionOptions {
  KeyRing secret;  // The MAC key. If it changes at a restart, the open sessions become invalid.
  // This node's id, or empty on a single node. It is part of each session id, so it may contain only [A-Za-z0-9_-].
  std::string node;
  std::size_t max_open = default_uploads;
  std::size_t max_open_per_client = 0;     // 0 means no limit.
  std::uint64_t max_bytes = 0;             // Total size of all open sessions. 0 means no limit.
  std::uint64_t max_bytes_per_client = 0;  // 0 means no limit.
  std::uint64_t idle_ticks = 10;           // A session expires after this many GC ticks without a request.
  std::size_t max_remembered = 10'000;     // Finished sessions to remember for repeated PUTs.
  // Returns true for a staged file that another component is writing and that must not expire. Optional.
  std::function<bool(const std::string&)> in_use;
};

class UploadSessions {
 public:
  // Grants exclusive use of a session until the handle is destroyed.
  class Handle {
   public:
    Handle(UploadSessions& table, std::shared_ptr<UploadSession> session)
        : table_(&table), session_(std::move(session)) {}
    Handle(Handle&& other) noexcept = default;
    Handle& operator=(Handle&&) = delete;
    ~Handle() {
      if (session_) table_->release(*session_);
    }
    UploadSession& operator*() const { return *session_; }
    UploadSession* operator->() const { return session_.get(); }

   private:
    UploadSessions* table_;
    std::shared_ptr<UploadSession> session_;
  };

  struct Summary {
    std::uint64_t term = 0;
    std::uint64_t received = 0;  // Bytes, excluding the request in progress.
  };

  UploadSessions(SessionDependencies deps, SessionOptions options)
      : deps_(deps),
        options_(std::move(options)),
        ids_(options_.secret, options_.node),
        session_quota_(options_.max_open_per_client, options_.max_open),
        byte_quota_(options_.max_bytes_per_client) {}

  // Opens a session. Fails with ErrorCode::too_many if the node or
  // the client has too many open sessions.
  io::Task<Result<Handle>> begin(oci::RepositoryName repository, auth::Access who, oci::Algorithm algorithm);

  // Acquires an existing session. Fails with ErrorCode::not_found if it is unknown, has expired, or belongs to another
  // repository or user, and with ErrorCode::too_many while another request is using it.
  io::Task<Result<Handle>> acquire(oci::RepositoryName repository, std::string user, std::string id);

  // Acquires a session for a handover. Returns nullopt unless it has a staged file and no request is using it.
  std::optional<Handle> try_acquire(const std::string& id);

  // Returns the ids of the sessions that have a staged file or that a request is using.
  std::vector<std::string> unfinished() const;

  // Returns a summary of an open or recently finished session, or nullopt if this process has none in memory.
  std::optional<Summary> find(const std::string& id) const;

  // Takes over another node's session, given the bytes that were relayed to this node. Fails with ErrorCode::too_many
  // if the table is full, and with ErrorCode::conflict if the session is already open here. `client` is a quota_key().
  Result<void> adopt(std::string id, std::string client, std::shared_ptr<blob::StagedBlob> staged, std::uint64_t term,
                     UploadSession::State state);

  // Completes the takeover of an acquired session that was reopened from the local disk.
  void start_term(UploadSession& session, std::uint64_t term, bool offset_unconfirmed);

  // Discards the local session, if any, because the node `other` has taken it over in `term`. Fails with
  // ErrorCode::conflict if the local session is newer, and with ErrorCode::unavailable while a request is using it.
  io::Task<Result<void>> yield_to(io::NodeId other, std::string id, std::uint64_t term);

  // Creates the staged files of empty sessions, so that they too can be resumed after a restart.
  io::Task<Result<void>> persist();

  // Discards all sessions that no request is using.
  io::Task<Result<void>> discard_all();

  // Waits until no session is open, for at most `limit`.
  io::Task<void> await_none_open(io::Duration limit);

  // Discards idle sessions and orphaned staged files, and returns their number.
  io::Task<Result<std::size_t>> expire();

  // Discards the sessions with staged bytes that have had no request for `limit`, and those of the staged `files` that
  // nothing uses. Returns their number.
  // With `name_space`, it discards only the sessions in that namespace.
  io::Task<Result<std::size_t>> discard_idle(io::Duration limit, std::vector<std::string> files,
                                             std::string name_space = {});

  // Logs a rate-limited warning if `error` is ErrorCode::too_many.
  void log_if_over_limit(const Error& error);

  const SessionIds& ids() const { return ids_; }
  bool full() const { return open_count() >= options_.max_open; }
  std::size_t open_count() const;
  UploadRefusals refusals() const;
  UploadBytes bytes() const;  // Of the sessions in this table.

 private:
  friend class UploadSession;

  struct Finished {
    std::string id;
    blob::TickNumber tick = 0;
  };

  // Charges `bytes` more to the quotas before they are written. Releasing the session corrects the charge to the actual
  // size. Fails with ErrorCode::too_large if this session alone would exceed a limit, and with ErrorCode::too_many if
  // it would do so together with others.
  Result<void> charge(UploadSession& session, std::uint64_t bytes);
  // Describes the growth of a session to `size` bytes. The other sessions count with what they have received, because a
  // slow client could otherwise block its namespace by declaring a length.
  UploadGrowth growth_of(const UploadSession& session, const oci::RepositoryName& repository, std::uint64_t size) const;
  // Resets the charge of a session whose bytes were deleted.
  void refund(UploadSession& session);
  // Moves a session from the open ones to the recently finished ones.
  void remember_finished(UploadSession& session);
  void erase(const std::string& id);
  void release(UploadSession& session);

  Result<void> admit(const std::string& client) HANSA_REQUIRES(mutex_);
  // Sets the session's charge without checking the limits.
  void set_charge(UploadSession& session, std::uint64_t bytes) HANSA_REQUIRES(mutex_);
  bool may_await_buffered_body(const UploadSession& session) const HANSA_REQUIRES(mutex_);
  void erase_locked(const std::string& id) HANSA_REQUIRES(mutex_);
  void forget_finished(blob::TickNumber now) HANSA_REQUIRES(mutex_);

  const SessionDependencies deps_;
  const SessionOptions options_;
  const SessionIds ids_;
  mutable Mutex mutex_;
  std::map<std::string, std::shared_ptr<UploadSession>> sessions_ HANSA_GUARDED_BY(mutex_);
  PerClientQuota session_quota_ HANSA_GUARDED_BY(mutex_);
  PerClientQuota byte_quota_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t total_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  UploadRefusals refusals_ HANSA_GUARDED_BY(mutex_);
  io::LogRateLimiter refusal_log_limiter_ HANSA_GUARDED_BY(mutex_);
  std::deque<Finished> finished_ HANSA_GUARDED_BY(mutex_);  // Oldest first.
  std::map<std::string, oci::Digest> finished_by_id_ HANSA_GUARDED_BY(mutex_);
  // Staged files without a session, each with the tick at which it was first seen.
  std::map<std::string, blob::TickNumber> orphans_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::registry
