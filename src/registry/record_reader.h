// RecordReader reads the records that authenticate a request, so that an acknowledged revocation holds on every node.
//
// It reads behind a barrier or under a lease. If the metadata store is unreachable it asks the peers (account.get). If
// none of them can answer it uses the local view for a limited time. Such a view never proves that a record is absent,
// and never brings back a record that a peer has reported as deleted.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the reader.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/resource_budget.h"
#include "catalog/catalog.h"
#include "catalog/records/codec.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "registry/auth/access.h"

namespace hansa::registry {

// The most requests that may wait for the metadata store with a credential that the local view lacks. They need a limit
// because anyone can send them. One client may use a quarter of it.
inline constexpr std::size_t max_unknown_credentials = 1024;
inline constexpr std::size_t cached_records = 2048;
// The most deletions that this node remembers from its peers' answers during an outage. Beyond this, no credential is
// accepted from the view alone until the view has advanced.
inline constexpr std::size_t max_reported_deletions = 4096;
// How long a cached record is used without a look at the view. Revisions alone do not suffice, because they recur after
// a restore.
inline constexpr io::Duration record_recheck_interval = std::chrono::seconds(1);

struct ClusterPorts {
  io::Duration max_staleness{};      // How long the local view alone may be used in an outage.
  io::PeerNetwork* peers = nullptr;  // Null, like `members`, for a node that serves one command.
  const cluster::Membership* members = nullptr;
};

// The point in time from which one request reads.
struct ReadPoint {
  auth::PassedBarrier barrier = {};
  std::optional<Error> outage = std::nullopt;  // Why the barrier failed, if it did.
  ResourceBudget::Handle slot = nullptr;       // Counts against max_unknown_credentials while it exists.
  bool leased = false;  // A lease took the place of the barrier, so the rest of the request cannot rely on one.

  std::optional<auth::PassedBarrier> passed() const { return outage || leased ? std::nullopt : std::optional(barrier); }
};

class RecordReader {
 public:
  template <class Record>
  using Found = Result<std::shared_ptr<const Record>>;  // Null if the record is absent.

  // `cluster` is nullopt on a single node.
  RecordReader(catalog::Catalog& catalog, std::optional<ClusterPorts> cluster) : catalog_(catalog), cluster_(cluster) {}

  // Begins the read for a request of `client` that presents the credential stored at `key`. Fails with too_many if the
  // view lacks the key and too many such requests are waiting. `client` may be empty. `key` must outlive the task.
  io::Task<Result<ReadPoint>> begin(const std::string& key, std::string client);

  // Does the same for a key that no client chooses, so that there is no limit.
  io::Task<Result<ReadPoint>> begin_unlimited(const std::string& key);

  // Returns the record as of `point` or later. A key must always be read as the same type.
  template <class Record>
  io::Task<Found<Record>> read(const ReadPoint& point, std::string key) {
    Untyped found = nullptr;
    if (point.outage) {
      found = co_await read_during_outage(*point.outage, key, &decode_untyped<Record>);
    } else {
      meta::Revision revision = 0;
      found = read_view(point.barrier.revision, key, &decode_untyped<Record>, revision);
      // Without a barrier or a lease the result may be out of date anyway.
      if (point.barrier.revision != 0 && !catalog_.is_stable(key, revision)) {
        HANSA_CO_RETURN_IF_ERROR(co_await catalog_.await_stable(key, revision));
      }
    }
    if (!found) co_return std::move(found).error();
    co_return std::static_pointer_cast<const Record>(*std::move(found));
  }

  // Returns the record without waiting for the metadata store. In a cluster it may be out of date.
  template <class Record>
  io::Task<Found<Record>> read_recent(std::string key) {
    ReadPoint point;
    if (!cluster_) {  // The barrier of a single node does not wait.
      HANSA_CO_TRY(const meta::BarrierResult passed, co_await catalog_.barrier());
      point.barrier.revision = passed.revision;
    }
    co_return co_await read<Record>(point, std::move(key));
  }

  // Registers the handler of account.get.
  void serve(cluster::PeerDispatch& dispatch);

 private:
  using Untyped = Found<void>;
  using Decoder = Untyped (*)(std::string_view value);
  struct Entry {
    Mutex mutex;
    std::string key HANSA_GUARDED_BY(mutex);
    std::string value HANSA_GUARDED_BY(mutex);
    std::shared_ptr<const void> record HANSA_GUARDED_BY(mutex);  // Null if the key was absent.
    meta::Revision revision HANSA_GUARDED_BY(mutex) = 0;         // Of the view in which the key had this value.
    io::BootTime read_at HANSA_GUARDED_BY(mutex);
  };

  template <class Record>
  static Untyped decode_untyped(std::string_view value) {
    HANSA_TRY(Record record, catalog::decode<Record>(value));
    return std::shared_ptr<const void>(std::make_shared<const Record>(std::move(record)));
  }
  Entry& entry_for(const std::string& key) { return entries_[std::hash<std::string>{}(key) % cached_records]; }
  Result<bool> is_known(const std::string& key);
  // Sets `revision` to that of the view from which the result comes.
  Untyped read_view(meta::Revision at_least, const std::string& key, Decoder decoder, meta::Revision& revision);
  io::Task<Untyped> read_during_outage(const Error& outage, const std::string& key, Decoder decoder);
  Result<void> note_deletion(const std::string& key);
  // Returns true if the view has the version of `key` that it had when a peer reported the key as absent.
  Result<bool> is_reported_deleted(const std::string& key);
  // Returns nullopt if no peer can answer, and an empty string if the key is absent.
  io::Task<std::optional<std::string>> ask_peers(const std::string& key);
  io::Task<Result<io::PeerResponse>> on_get(io::PeerRequest request);

  catalog::Catalog& catalog_;
  const std::optional<ClusterPorts> cluster_;
  std::array<Entry, cached_records> entries_;  // Direct-mapped.
  // The boot time, in nanoseconds, of the last question that no peer could answer.
  std::atomic<std::int64_t> last_peer_failure_ = std::numeric_limits<std::int64_t>::min() / 2;
  ResourceBudget unknown_{make_error(ErrorCode::too_many, Subject::request,
                                     "too many unknown credentials are being checked; try again later"),
                          max_unknown_credentials, PerClientQuota(max_unknown_credentials / 4)};
  Mutex mutex_;
  std::map<std::string, meta::Revision> reported_deletions_ HANSA_GUARDED_BY(mutex_);  // With the view's version.
  std::optional<meta::Revision> distrusted_revision_ HANSA_GUARDED_BY(mutex_);         // See max_reported_deletions.
};

}  // namespace hansa::registry
