// Makes this machine the only voter of a new cluster, with the data of its former voter or of a snapshot (ADR 102).
//
// The new cluster never continues the old Raft log, because a crash can leave a database that differs from its log, and
// new voters replay the log. A recovery has these steps:
//
//   1. Fill a private directory with the old data, and start an etcd on it that no other machine can reach.
//   2. Write what only the member's view has into that etcd, and delete the records of the old voters and leases.
//   3. Take a snapshot, and restore it into a new data directory with an empty log.
//   4. Move the old data aside, and install the new directory with a new nonce, secret and certificate authority (CA).
//      The peers and etcd therefore reject any process of the old cluster that is still running (H2d, H3).
//
// Only step 4 changes the member's data. If it is interrupted, no server starts until the recovery has been repeated.
//
// Thread safety: the functions block, also recover(), so run that one on an executor that serves nothing else. Call
// them with the storage root locked.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/io/random.h"
#include "cluster/managed_etcd/backup.h"
#include "cluster/managed_etcd/carry_over.h"
#include "cluster/managed_etcd/process.h"
#include "cluster/managed_etcd/raft_log.h"

namespace hansa::managed_etcd {

// How long the private etcd may take to read its data and to apply its log.
inline constexpr io::Duration recover_timeout = std::chrono::minutes(30);

struct ClusterPlace {  // Describes the machine on which a new cluster is created.
  std::string root;
  std::string node;
  std::string disk;                // The nonce of its disk.
  std::vector<std::string> hosts;  // The host names for its certificate.
};

// Checks that this machine's voter can be the source of a recovery, and returns the end of its log. Returns nullopt if
// an interrupted recovery has already saved that data. Fails with ErrorCode::precondition if the machine has no intact
// etcd data of its cluster, and with unsupported if its etcd has the wrong version.
Result<std::optional<RaftPosition>> check_voter_source(io::Disk& disk, io::Clock& clock, const ClusterPlace& place,
                                                       const EtcdSettings& settings);
// Checks that the snapshot `file` can be the source. Fails with ErrorCode::exists if the machine is in a cluster, with
// corrupt if the snapshot is damaged, and with unsupported if the machine's etcd has the wrong version.
Result<BackupInfo> check_snapshot_source(io::Disk& disk, io::Clock& clock, const std::string& root,
                                         const EtcdSettings& settings, const std::string& file);

struct RecoverySource {
  std::string snapshot = {};  // The path of a snapshot, or empty for this machine's voter.
  ViewReader view = nullptr;  // The member's view, or null to use only etcd's data.
  // The id of the etcd cluster that the view follows, in decimal. The view of another cluster is not used. A member
  // has such a view from the restore of a snapshot until its next start.
  std::string view_origin = {};
};
struct RecoverPorts {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  meta::etcd::ChannelFactory channels;
  meta::etcd::MaintenanceFactory maintenance;
  ProgressLines progress;
  std::function<Result<void>()> on_install;  // Makes the caller's own changes in step 4. It must be repeatable.
};
// Stops the machine's etcd and runs the four steps. It starts no etcd on the new data. Fails with
// ErrorCode::out_of_space if the disk lacks space for the copies.
// REQUIRES: the source has passed its check above.
io::Task<Result<void>> recover(RecoverPorts ports, ClusterPlace place, EtcdSettings settings, RecoverySource source);

// Removes the private etcd and the files of a recovery that ended before step 4. Fails with ErrorCode::wrong_state if
// it ended within that step. A server calls this before it uses the data directory.
Result<void> discard_unfinished_recovery(io::Disk& disk, io::Clock& clock, const EtcdSettings& settings);

// Writes the directory of the new cluster `nonce`, with a new secret and CA. It writes cluster.json last. The files are
// durable on return.
Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce);

}  // namespace hansa::managed_etcd
