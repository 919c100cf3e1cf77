// The stale-data check decides whether this machine's etcd may start with its existing data (H3, H4).
//
// A data directory that was restored from an old copy, or cloned with its machine, looks valid. Its etcd would vote
// under a member id that another process is using, or without entries that the member has acknowledged. The records on
// the other voters reveal this:
//
//  - node/<id> shows a later start than disk.json does, or
//  - watermark/<id> shows a later replication watermark, or
//  - liveness/<id> shows that another process holds the node's liveness lease.
//
// The records are read without a quorum, so one responding voter is enough. If none responds, as in a cold start of the
// whole cluster, the members compare their views instead (voter_survey.h).
//
// Thread safety: check_with_voters() runs on an executor. classify_data() is pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "store/meta/etcd/channel.h"

namespace hansa::managed_etcd {

inline constexpr io::Duration stale_check_deadline = std::chrono::seconds(1);  // The deadline of each read.
// How long to wait for the liveness lease of this node's previous process to expire, plus AliveRecord::added_ttl().
inline constexpr io::Duration lease_expiry_timeout = std::chrono::seconds(12);
// Both are this many times longer if the local disk is slow, because those of the other voters may be slow too.
inline constexpr int slow_stale_check_factor = 10;

// What disk.json records about this disk and its latest start (see host/node/identity.h).
struct LocalIdentity {
  std::string node;
  // The nonce of the disk.
  std::string disk;
  // The nonce of the latest registered start.
  std::string boot;
  // The nonce of the start in progress, whose registration may have been committed.
  std::string next;
  meta::Revision at = 0;    // A lower bound of the revision at which `boot` wrote node/<id>.
  std::uint64_t marks = 0;  // The sequence number of the newest replication watermark.
};

// This node's records as one voter has them.
struct NodeRecords {
  std::optional<meta::KeyValue> node;
  std::optional<meta::KeyValue> watermark;
  bool alive = false;
  io::Duration added_ttl{};  // See catalog::AliveRecord.
};

enum class DataVerdict : std::uint8_t {
  current,
  old_copy,  // The disk was in use later than its files record.
  in_use,    // Another process holds this node's liveness lease.
};

// Compares the local identity with one voter's records. A lagging voter that shows an earlier start is not evidence of
// stale data.
Result<DataVerdict> classify_data(const LocalIdentity& own, const NodeRecords& seen);

// Runs the check against `others`. Waits up to `lease_expiry_timeout` for a liveness lease to expire, and returns
// DataVerdict::in_use if a quorum confirms that it still exists.
io::Task<Result<DataVerdict>> check_with_voters(std::vector<std::shared_ptr<meta::etcd::Channel>> others,
                                                std::string prefix, LocalIdentity own, bool slow_disk = false);

}  // namespace hansa::managed_etcd
