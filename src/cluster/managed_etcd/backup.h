// Backup, restore and recovery of the metadata of a cluster with managed etcd. A backup does not contain blobs. The
// blobs that a restored catalog references must come from the members' disks or from a copy of them.
//
// A backup consists of two files:
//
//   <file>        etcd's snapshot. It ends with a SHA-256 checksum, which is verified after writing and before use.
//   <file>.json   the BackupInfo that describes the snapshot
//
// restore() and recover() both create a new cluster with a new nonce, secret and certificate authority (CA). The peers
// and etcd therefore reject any process of the old cluster that is still running (H2d, H3). Both functions can be run
// again after a crash.
//
// Thread safety: backup() and recover() are coroutines. The other functions block, so call them on a pool thread or
// during startup.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/random.h"
#include "base/io/task.h"
#include "cluster/managed_etcd/process.h"
#include "store/meta/etcd/channel.h"

namespace hansa::managed_etcd {

// A snapshot may take this long, and one more second for each MiB.
inline constexpr io::Duration snapshot_deadline = std::chrono::minutes(10);
// How long recover() waits for a running etcd to respond as a single-member cluster. etcd first reads all its data.
inline constexpr io::Duration recover_timeout = std::chrono::minutes(30);

struct BackupInfo {
  std::string cluster;          // The nonce of the cluster that was backed up.
  meta::Revision revision = 0;  // The snapshot contains at least all changes up to this revision.
  std::string head;             // The value of the key `head` at that revision; empty if there was none.
  std::uint64_t size = 0;       // The size of the snapshot in bytes.
  std::string version;          // The version of the etcd that produced the snapshot.
  std::int64_t wall_ms = 0;     // Wall-clock time of the backup; informational only.
};
std::string encode(const BackupInfo& info);
Result<BackupInfo> decode_backup(std::string_view text);  // Fails with ErrorCode::corrupt.

// Identifies the etcd endpoint to back up. `prefix` is the prefix of all Hansa keys, and `cluster` is the cluster's
// nonce.
struct BackupSource {
  std::shared_ptr<meta::etcd::Channel> channel;
  std::shared_ptr<meta::etcd::MaintenanceChannel> maintenance;
  std::string prefix = "hansa/";
  std::string cluster;
};
// Writes <file> and then <file>.json. A backup is complete if the second file exists.
io::Task<Result<BackupInfo>> backup(io::Disk& disk, io::Clock& clock, BackupSource source, std::string file);

// Verifies the checksum of a snapshot. Fails with ErrorCode::corrupt if it does not match.
Result<void> check_snapshot(io::Disk& disk, const std::string& file);

// Runs the checks of this machine and of the backup that restore() makes before it changes anything, with the same
// errors.
Result<BackupInfo> check_restore(io::Disk& disk, io::Clock& clock, const std::string& root,
                                 const EtcdSettings& settings, const std::string& file);

struct ClusterPlace {  // Describes the machine on which a new cluster is created.
  std::string root;
  std::string node;
  std::string disk;                // The nonce of its disk.
  std::vector<std::string> hosts;  // The host names for its certificate.
};
struct NewCluster {
  std::string cluster;             // The nonce of the new cluster.
  std::vector<std::string> notes;  // Instructions for the operator, one per line.
};

// Turns an empty storage root into the first member of a new cluster with the backup's metadata. Does not start etcd.
// `tool` is etcdutl, or etcdctl before etcd 3.6. `begin` is called after the tool has produced the new data, which may
// take a long time; no existing file is changed before then.
//
// Fails with ErrorCode::exists if the root or etcd's data directory is in use, and with ErrorCode::corrupt if the
// backup is damaged.
Result<NewCluster> restore(io::Disk& disk, io::Clock& clock, io::Random& random, ClusterPlace place,
                           EtcdSettings settings, std::string tool, std::string file,
                           const std::function<Result<void>()>& begin = nullptr);

struct RecoverPorts {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  meta::etcd::MaintenanceFactory channels;
  std::function<void(const std::string&)> progress;  // Receives one line per step.
};
// Turns the data of a voter that survived the loss of quorum into a new single-member cluster. Fails with
// ErrorCode::precondition if this machine has no etcd data of its own.
io::Task<Result<NewCluster>> recover(RecoverPorts ports, ClusterPlace place, EtcdSettings settings);

// Writes the directory of the new cluster `nonce`, with a new secret and certificate authority, which exclude the
// members of the old cluster. It writes cluster.json last. The files are durable on return. Private to this module.
Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce);

inline constexpr std::size_t nonce_bytes = 16;

}  // namespace hansa::managed_etcd
