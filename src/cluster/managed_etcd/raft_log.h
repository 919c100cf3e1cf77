// Reads the end of the Raft log in etcd's write-ahead log (WAL), and marks all of its entries as committed.
//
// etcd syncs each entry before it acknowledges the entry, but it saves the commit index only with later writes. After a
// crash, the last acknowledged entries therefore look uncommitted, and `--force-new-cluster` discards them. etcd has no
// option or tool that keeps them.
//
// The format is the same from etcd 3.4 to 3.7 (the documentation of etcd's package `wal`, record.proto and raft.proto).
// `directory` is the one with the *.wal files. Both functions ignore a last write that a crash has torn, and fail with
// ErrorCode::corrupt for any other damage. Damage that looks like a torn write shows in RaftPosition::ignored_bytes.
//
// Thread safety: the functions keep no state. They block.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::managed_etcd {

// The last entry of a log. Of two logs, the one with the higher term is newer, and with equal terms the one with the
// higher index (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", section 5.4.1).
struct RaftPosition {
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  // The written bytes after the last valid record. A sector that the disk has lost reads like one that a crash has kept
  // from it, so the log cannot tell whether they were acknowledged.
  std::uint64_t ignored_bytes = 0;
};
Result<RaftPosition> read_last_entry(io::Disk& disk, const std::string& directory);

// Appends a record that raises the commit index to the last entry.
// REQUIRES: the log is a copy whose etcd will never meet another member, because the others may lack those entries.
Result<void> commit_all_entries(io::Disk& disk, const std::string& directory);

}  // namespace hansa::managed_etcd
