// Channel offers the calls that Hansa makes to one etcd endpoint, with plain structs as arguments. The names follow
// etcd's v3 API. The interface separates the client logic (store.h: failover, unknown outcomes, resuming watches) from
// the transport (grpc_channel.h). The simulator implements it with a model of etcd that includes its faults.
//
// Every call can fail with these error codes:
//   unavailable   The request was not sent, or the server rejected it before proposing it to Raft. It is safe to try
//                 another endpoint.
//   ambiguous     The request was sent but no response arrived (deadline, lost connection). A write may have been
//                 applied, or may still be.
//   cancelled     The caller's task was cancelled. The outcome of a write is unknown, as for `ambiguous`.
//   out_of_space  etcd has raised its NOSPACE alarm.
//   range         The revision was compacted. See also WatchReply::compacted.
// It can also fail with unauthenticated, denied, invalid and too_large.
//
// Thread safety: call from any executor. Results are delivered on the caller's executor. The channel must outlive its
// calls and watches.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"
#include "store/meta/store.h"

namespace hansa::meta::etcd {

struct Header {
  std::uint64_t cluster = 0;
  std::uint64_t member = 0;
  Revision revision = 0;  // The newest revision known to the responding member.
  std::uint64_t raft_term = 0;
};

struct RangeRequest {
  std::string key;
  std::string end;          // Exclusive. If empty, only `key` is read.
  std::uint64_t limit = 0;  // 0 means no limit.
  Revision revision = 0;    // 0 means the newest revision.
  bool serializable = false;
  bool keys_only = false;
  bool count_only = false;
};
struct RangeReply {
  Header header;
  std::vector<KeyValue> values;
  std::uint64_t count = 0;  // The number of keys in the range, regardless of the limit.
  bool more = false;
};

struct TxnCompare {
  enum class Field : std::uint8_t { mod, create, version };
  std::string key;
  Field field = Field::mod;
  std::uint64_t equals = 0;
  bool or_greater = false;  // A greater value holds too. `equals` must then not be 0.
};
struct TxnOperation {
  enum class Kind : std::uint8_t { put, remove, range };
  Kind kind = Kind::put;
  std::string key;
  std::string value;
  LeaseId lease = 0;
};
struct TxnRequest {
  std::vector<TxnCompare> compares;  // All must hold for `success` to run.
  std::vector<TxnOperation> success;
  std::vector<TxnOperation> failure;  // Reads of single keys, to find out which compare failed.
};
struct TxnReply {
  Header header;
  bool succeeded = false;
  std::vector<RangeReply> ranges;  // The results of the range operations in the branch that ran, in order.
};

struct Event {
  KeyValue now;  // For a delete, only `key` and `mod` are set.
  bool deleted = false;
};
struct WatchReply {
  Header header;
  bool created = false;
  bool canceled = false;
  Revision compacted = 0;     // If `canceled`: the history before this revision was compacted.
  std::string reason;         // Set if `canceled`.
  bool fragment = false;      // More events of the last revision follow in the next reply.
  std::vector<Event> events;  // Events of one or more revisions. Each revision is complete unless `fragment` is set.
};
// A watch on its own stream. Destroying it cancels the watch.
class Watch {
 public:
  virtual ~Watch() = default;
  // Waits for the next reply. Fails with ErrorCode::unavailable if the stream broke, and the caller must then open
  // another watch. Only one call may be in progress.
  virtual io::Task<Result<WatchReply>> next() = 0;
};

struct StatusReply {
  Header header;
  std::string version;  // "3.4.23"
  std::uint64_t leader = 0;
  std::uint64_t raft_index = 0;
  std::uint64_t raft_applied = 0;
  std::uint64_t db_size = 0;    // bytes
  std::uint64_t db_in_use = 0;  // bytes
  bool learner = false;
  std::vector<std::string> errors;
};

struct Member {
  std::uint64_t id = 0;
  std::string name;  // Empty if the member has never started.
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  bool learner = false;
};
struct MembersReply {
  Header header;
  std::vector<Member> members;
  std::uint64_t added = 0;  // The id of the new member. Set only by member_add().
};

struct Alarm {
  std::uint64_t member = 0;
  std::string kind;  // "NOSPACE", "CORRUPT"
};

class Channel {
 public:
  virtual ~Channel() = default;
  virtual io::Task<Result<RangeReply>> range(RangeRequest request, io::Duration deadline) = 0;
  virtual io::Task<Result<TxnReply>> txn(TxnRequest request, io::Duration deadline) = 0;
  // Watches the keys in [key, end) for events at or after revision `from`. Fails with ErrorCode::range if that revision
  // was compacted.
  virtual io::Task<Result<std::unique_ptr<Watch>>> watch(std::string key, std::string end, Revision from) = 0;

  // Creates the lease `id`, or lets etcd choose the id if it is 0. Fails with ErrorCode::exists if the id is in use.
  virtual io::Task<Result<LeaseId>> lease_grant(LeaseId id, io::Duration ttl, io::Duration deadline) = 0;
  // Renews the lease and returns its new TTL. Fails with ErrorCode::not_found if it has expired.
  virtual io::Task<Result<io::Duration>> lease_keep_alive(LeaseId lease, io::Duration deadline) = 0;
  virtual io::Task<Result<void>> lease_revoke(LeaseId lease, io::Duration deadline) = 0;

  virtual io::Task<Result<StatusReply>> status(io::Duration deadline) = 0;
  // Succeeds if the member responds and has a leader. The gRPC channel finds that out without waiting for etcd's disk.
  virtual io::Task<Result<void>> check_leader(io::Duration deadline) {
    HANSA_CO_TRY(const StatusReply reply, co_await status(deadline));
    if (reply.leader == 0) co_return make_error(ErrorCode::unavailable, "etcd has no leader");
    co_return {};
  }
};

// The administrative calls that only the supervisor of a managed etcd needs (module managed_etcd).
class MaintenanceChannel {
 public:
  virtual ~MaintenanceChannel() = default;
  virtual io::Task<Result<StatusReply>> status(io::Duration deadline) = 0;
  virtual io::Task<Result<MembersReply>> member_list(io::Duration deadline) = 0;
  virtual io::Task<Result<MembersReply>> member_add(std::string peer_url, bool learner, io::Duration deadline) = 0;
  virtual io::Task<Result<void>> member_remove(std::uint64_t id, io::Duration deadline) = 0;
  // Changes the peer URL of a member, so that a machine keeps its membership when its address changes.
  virtual io::Task<Result<void>> member_update(std::uint64_t id, std::string peer_url, io::Duration deadline) = 0;
  virtual io::Task<Result<void>> member_promote(std::uint64_t id, io::Duration deadline) = 0;
  virtual io::Task<Result<void>> move_leader(std::uint64_t to, io::Duration deadline) = 0;
  virtual io::Task<Result<std::vector<Alarm>>> alarms(io::Duration deadline) = 0;
  virtual io::Task<Result<void>> disarm(Alarm alarm, io::Duration deadline) = 0;
  // Drops the history before `revision` on all members, if it still exists, and waits until this one has freed it.
  virtual io::Task<Result<void>> compact(Revision revision, io::Duration deadline) = 0;
  virtual io::Task<Result<void>> defragment(io::Duration deadline) = 0;
  // Streams a snapshot file, including etcd's trailing checksum, to `take` piece by piece. `take` runs on
  // Pool::programs and may block.
  virtual io::Task<Result<void>> snapshot(std::function<Result<void>(std::string_view piece)> take,
                                          io::Duration deadline) = 0;
};

struct ClientTls {
  std::string ca;  // Path of a PEM file. If empty, the system's CAs are used.
  // `certificate` and `key` are the client's PEM files. They are empty if it has no certificate.
  std::string certificate;
  std::string key;
  // Incremented when the files are renewed. A channel reads them only once, so a renewal needs a new channel.
  std::uint64_t issue = 0;
  bool operator==(const ClientTls&) const = default;
};
struct ChannelSettings {
  std::string endpoint;  // "host:port" or "http(s)://host:port". TLS is used for https or if `tls` is set.
  std::optional<ClientTls> tls;
  // If empty, the client does not authenticate. Otherwise it fetches a token and renews it on expiry.
  std::string user;
  std::string password;
  bool slow = false;  // The store uses this endpoint only if the others fail. It does not affect the channel.
  bool operator==(const ChannelSettings&) const = default;
};
// Creates a channel without connecting yet. Each channel has its own connection, so that a watch need not share one
// with other calls (T3).
using ChannelFactory = std::function<Result<std::shared_ptr<Channel>>(const ChannelSettings&)>;
using MaintenanceFactory = std::function<Result<std::shared_ptr<MaintenanceChannel>>(const ChannelSettings&)>;

}  // namespace hansa::meta::etcd
