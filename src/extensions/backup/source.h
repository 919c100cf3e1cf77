// Source gives the records and blobs of a registry, in any deployment and while it serves requests.
//
// Thread safety: use a source and its streams on one executor.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/io/random.h"
#include "catalog/catalog.h"
#include "catalog/jobs/task_leader.h"
#include "extensions/backup/entry.h"
#include "extensions/backup/last_backup.h"
#include "extensions/backup/streams.h"

namespace hansa::node {
class Node;
}

namespace hansa::backup {

class Source {
 public:
  virtual ~Source() = default;
  // Returns the encoded entries of one revision, which includes every commit that was acknowledged before the call,
  // unless the source was made to read a member's view as it is.
  // Contents come first, and the records are in key order. While the stream exists, garbage collection is asked to keep
  // the data of all blobs. That is not a guarantee: the request can expire.
  virtual io::Task<Result<Stream>> open_snapshot() = 0;
  // Here and in the stream, ErrorCode::disconnected means that the source is gone. Other errors concern only the blob.
  virtual io::Task<Result<Stream>> open_blob(BlobEntry blob) = 0;
  // Returns the number of bytes that the registry has stored for the blob. The size in the entry can differ if it is
  // what a manifest declares. Fails like open_blob().
  virtual io::Task<Result<std::uint64_t>> stored_size(BlobEntry blob) = 0;
  // Tells the registry that a complete generation has been written. A source that cannot commit does nothing.
  virtual io::Task<Result<void>> note_complete(LastBackup /*backup*/) { co_return {}; }
};

// Asks garbage collection to keep the data of all blobs until the result is destroyed. Fails only if it is cancelled: a
// store that refuses writes can still be backed up, because a backup notices a blob that has been swept.
io::Task<Result<std::unique_ptr<jobs::TaskLeader>>> hold_blobs(node::Node& node, io::Random& random);

// What a snapshot is read from.
struct SnapshotPorts {
  using Query = std::function<Result<void>(catalog::Snapshot&)>;
  std::function<Result<void>(const Query&)> read;  // Runs the query on a new snapshot. It is called on any thread.
  std::function<io::Task<Result<std::string>>(const catalog::Snapshot::Unloaded&)> read_manifest;
  io::Disk& disk;
  io::Random& random;
  std::string directory;  // The entries are buffered there, in a file without a name.
};

// Implements Source::open_snapshot(). The stream owns `hold`, which may be null.
io::Task<Result<Stream>> stream_snapshot(SnapshotPorts ports, std::unique_ptr<jobs::TaskLeader> hold);

// Reads from a node of this process. A snapshot is buffered in a file without a name in `directory`. All references
// must outlive the source and its streams. This source has no state, so several executors may share it.
// With Freshness::local it needs no quorum, and asks nothing of garbage collection.
std::unique_ptr<Source> make_node_source(node::Node& node, io::Disk& disk, io::Random& random, std::string directory,
                                         catalog::Freshness freshness = catalog::Freshness::current);

}  // namespace hansa::backup
