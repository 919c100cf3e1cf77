// Per-member records other than NodeRecord (records.h): the liveness lease, the replication watermark, pull counts and
// read leases. One more record marks a cluster on a bucket.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// The liveness lease of a node, stored at liveness/<id>. The figures are hints for peer selection and for operators; no
// safety decision depends on them.
struct AliveRecord : RecordBase {
  static const Codec<AliveRecord> codec;
  std::string boot;            // NodeRecord::boot of the run that wrote the record.
  std::uint64_t requests = 0;  // Requests in progress.
  std::uint64_t uploads = 0;   // Open upload sessions.
  std::uint64_t disk_total = 0;
  std::uint64_t disk_available = 0;
  Revision applied = 0;                       // Revision of the node's view.
  std::uint64_t missing = 0;                  // Blobs that the node still has to fetch.
  std::uint64_t missing_bytes = 0;            // Their total size, as far as the catalog knows it.
  std::uint64_t filled_bytes = 0;             // Bytes backfilled during this run.
  std::optional<std::uint64_t> seconds_left;  // Estimated time until backfill completes, if known.
  std::uint64_t sent = 0;      // Payload bytes sent to clients and peers during this run (base/io/traffic.h).
  std::uint64_t received = 0;  // Payload bytes received from them.
  // The node's consent to the end of its drain. Once no client depends on a draining node, it stores the mod revision
  // of its NodeRecord here; until then the value is 0. plan_leave() requires that revision, so consent to an earlier
  // drain does not count. The field is unset in the first record of an active node, and a drain then does not wait.
  std::optional<Revision> may_leave_at;
  // By how much a slow store has lengthened the lease. A node that waits for its expiry must wait that much longer.
  std::int64_t added_ttl_ms = 0;
  io::Duration added_ttl() const { return std::chrono::milliseconds(added_ttl_ms); }
  // The remaining fields are set only under a layout with a number of replicas.
  bool full = false;          // The disk has too little free space for new replicas.
  std::uint64_t surplus = 0;  // Replicas outside the node's placement that wait for the confirmation of other members.
  std::uint64_t surplus_bytes = 0;
};

// A watermark does not advance if it would need more exceptions than this.
inline constexpr std::size_t max_exceptions = 500;

// A node's claim that every blob which the catalog references at a given revision, and which the layout assigns to the
// node, is fsynced on `disk`, apart from `exceptions`. Stored at watermark/<id>. See docs/design/replication.md.
struct ReplicationWatermark : RecordBase {
  static const Codec<ReplicationWatermark> codec;
  std::string disk;
  // Sequence number of this disk's watermarks. It is saved on the disk first (host/node/identity.h).
  std::uint64_t number = 0;
  std::map<std::uint64_t, Revision> at;  // The revision covered, by layout number.
  std::vector<oci::Digest> exceptions;   // In ascending order.
};

struct PullCount {
  std::uint64_t pulls = 0;
  std::int64_t last_ms = 0;      // Wall-clock time of the last pull.
  std::int64_t measured_ms = 0;  // GC clock time, no earlier than the last pull; 0 if unknown.
};
// Keyed by digest, or by ":" followed by a tag.
using PullCounts = std::map<std::string, PullCount>;
// The pulls that one node counted since its previous batch. Stored at pulls/<node>/<batch>.
struct PullBatchRecord : RecordBase {
  static const Codec<PullBatchRecord> codec;
  std::map<std::string, PullCounts> repositories;
};
// The node's most recent batches that were folded (merged) into the statistics. This prevents a batch whose commit had
// an unknown outcome from being counted twice. Stored at folded-batches/<node>.
struct FoldedRecord : RecordBase {
  static const Codec<FoldedRecord> codec;
  std::vector<std::string> batches;
};

// Pull statistics of a repository. Stored at stats/<name>.
struct StatsRecord : RecordBase {
  static const Codec<StatsRecord> codec;
  std::uint64_t pulls = 0;  // The total, including the pulls of deleted images.
  std::int64_t last_ms = 0;
  bool has_site_pulls = false;  // Some of the last pulls were made at paired sites.
};

// Returns true if the node's receipts count toward the write quorum: it is active and in the layout (H4).
bool counts_for_pushes(std::string_view id, const NodeRecord& node, const ClusterLayout& layout);

// Returns true if the layout and the watermark guarantee that `digest` is on the node's disk. `since` is the result of
// Snapshot::referenced_since(). If it is 0, the digest is unreferenced and no watermark covers it. For many digests,
// use Placement::holding() instead.
bool watermark_covers(std::string_view id, const NodeRecord& node, const ReplicationWatermark& watermark,
                      const ClusterLayout& layout, const oci::Digest& digest, Revision since);

// The registration of a process that may answer reads under a lease (docs/design/read-leases.md).

inline constexpr std::string_view reader_prefix = key_name::reader;  // Followed by the boot nonce of the process.

inline constexpr io::Duration default_read_lease = std::chrono::seconds(2);
inline constexpr io::Duration min_read_lease = std::chrono::milliseconds(100);
// Raising this limit needs a new format of the registry, because a node that cannot tell who the readers are assumes
// that every lease has ended after this time.
inline constexpr io::Duration max_read_lease = std::chrono::seconds(10);

struct ReaderRecord : RecordBase {
  static const Codec<ReaderRecord> codec;
  std::string node;
  io::Duration span{};   // The length of each lease. It is stored in milliseconds, rounded up, and never changes.
  bool revoked = false;  // The reader may not renew its lease.
};

// The record that marks a catalog as that of a cluster on a bucket. Such a catalog has no layout.

inline constexpr std::string_view bucket_cluster_key = key_name::bucket_cluster;

struct BucketClusterRecord : RecordBase {
  static const Codec<BucketClusterRecord> codec;
  std::string id;      // The cluster id in the bucket's descriptor.
  std::string secret;  // Random. The nodes derive the cluster secret from it and from cluster.secretFile.
};

}  // namespace hansa::catalog
