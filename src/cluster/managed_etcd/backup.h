// Backups of the metadata of a cluster with managed etcd, from which recover.h can create a new cluster. A backup does
// not contain blobs. The blobs that a restored catalog references must come from the members' disks or from a copy.
//
// A backup consists of two files:
//
//   <file>        etcd's snapshot. It ends with a SHA-256 checksum, which is verified after writing and before use.
//   <file>.json   the BackupInfo that describes the snapshot
//
// Thread safety: backup() is a coroutine. The other functions block, so call them on a pool thread or during startup.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/io/task.h"
#include "cluster/managed_etcd/process.h"
#include "store/meta/etcd/channel.h"

namespace hansa::managed_etcd {

// A snapshot may take this long, and one more second for each MiB.
inline constexpr io::Duration snapshot_deadline = std::chrono::minutes(10);

struct BackupInfo {
  std::string cluster;          // The nonce of the cluster that was backed up.
  meta::Revision revision = 0;  // The snapshot contains at least all changes up to this revision.
  std::string head;             // The value of the key `head` at that revision; empty if there was none.
  std::uint64_t size = 0;       // The size of the snapshot in bytes.
  std::string version;          // The version of the etcd that produced the snapshot.
  std::int64_t wall_ms = 0;     // Wall-clock time of the backup; informational only.
};
std::string encode(const BackupInfo& info);
Result<BackupInfo> decode_backup(std::string_view text);  // Fails with ErrorCode::corrupt or unsupported.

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

// Removes snapshots from `directory` until `count` remain, among them the file `taken`. Those with the lowest revision
// go first, because a wrong clock may have given them any name (P10). Blocks.
Result<void> prune_snapshots(io::Disk& disk, const std::string& directory, const std::string& taken, std::size_t count);

// Verifies the checksum of a snapshot. Fails with ErrorCode::corrupt if it does not match.
Result<void> check_snapshot(io::Disk& disk, const std::string& file);

// Returns the path of the tool that restores snapshots. The tool is beside etcd's binary, and is etcdutl from etcd 3.5
// on and etcdctl before. Fails with ErrorCode::not_found and says what to install.
Result<std::string> find_snapshot_tool(io::Disk& disk, const EtcdSettings& settings);

// Turns the snapshot `file` into the new data directory `directory`, with an empty Raft log and `process` as the only
// member. `token` makes the ids of the cluster and of the member unique. Fails with ErrorCode::io and the tool's
// output.
Result<void> unpack_snapshot(io::Disk& disk, EtcdProcess& process, const std::string& file, const std::string& token,
                             const std::string& directory);

}  // namespace hansa::managed_etcd
