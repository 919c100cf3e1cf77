// Reads and writes <root>/disk.json, which identifies the node and the disk that a data directory belongs to. It lets a
// node detect that its disk was cloned or restored (H4).
//
//   {"released_format":1,"cluster":..,"node":..,"disk":..,"boot":..,"next":..,"at":..,"watermark_number":..,
//    "unverified":..,"secret":..,"measured_ms":..,"filling":..}
//
// All ids and nonces are random hexadecimal strings. The file contains a secret, and is readable at most by its owner's
// group, as far as the directory allows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "base/result.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::node {

struct Identity {
  std::uint32_t format = catalog::first_format;  // The newest format of the registry that this directory has seen.
  std::string cluster;
  std::string node;
  std::string disk;
  std::string boot;      // The nonce of the last start that this file knows to be committed.
  std::string next;      // The nonce of the start in progress.
  std::uint64_t at = 0;  // The revision of node/<id> when `boot` was committed, or an earlier one. 0 if unknown.
  // The sequence number of the newest watermark (watermark/<id>) that this disk may have published.
  std::uint64_t marks = 0;
  bool unchecked = false;  // The catalog did not recognize this disk, and its blobs have not all been verified since.
  bool filling = false;    // The disk is new in its cluster, and has not yet had its share of the blobs.
  // Signs the ids of upload sessions.
  std::string secret;
  // How much of the current GC tick had elapsed at the last clean shutdown.
  std::int64_t measured_ms = 0;
};

Identity make_identity(io::Random& random);

// Returns nullopt if the file does not exist. Fails with ErrorCode::corrupt and recovery instructions if it is
// malformed, and with unsupported if this version lacks its format.
Result<std::optional<Identity>> read_identity(io::Disk& disk, const std::string& root);
// Replaces the file atomically and durably.
Result<void> write_identity(io::Disk& disk, const std::string& root, const Identity& identity);

// Returns the identity stored in `root`, creating it if necessary. For callers that need the node id before the node
// starts.
Result<Identity> prepare_identity(io::Disk& disk, io::Random& random, const std::string& root);

// Return the startup errors for a directory that was used before but has no catalog, either under `prefix` in etcd or
// in hansa.db.
Error lost_metadata(const std::string& prefix);
Error lost_database(const std::string& root);

// Returns true if this is the disk that the node's last start used, in its latest state. Returns false for an empty,
// cloned or restored disk. `watermark` is the record watermark/<id>, or null.
bool is_same_disk(const Identity& identity, const catalog::NodeRecord& record,
                  const catalog::ReplicationWatermark* watermark);

// IdentityFile serializes writes of <root>/disk.json, so that an older identity never overwrites a newer
// one.
//
// Thread safety: call write() on the node's executor. The disk must outlive this object.
class IdentityFile {
 public:
  IdentityFile(io::Disk& disk, std::string root) : disk_(disk), root_(std::move(root)) {}

  // On success, this identity or one from a later call is durable.
  io::Task<Result<void>> write(Identity identity);

 private:
  io::Disk& disk_;
  const std::string root_;
  std::uint64_t requested_ = 0;  // The number of write() calls.
  Mutex mutex_;
  std::uint64_t written_ HANSA_GUARDED_BY(mutex_) = 0;  // The sequence number of the call that wrote the file last.
};

}  // namespace hansa::node
