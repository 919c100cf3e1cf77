// Creates an online backup of a single node in a new directory. The metadata is copied as of one moment, and the blobs
// are hard-linked. A node that starts on that directory, or on a copy of it, has every tag and image that was
// acknowledged at that moment (P1, P2). It verifies all blobs before it trusts them.
//
// Thread safety: call from any executor, one backup at a time. Everything in BackupParts must outlive the task.
#pragma once

#include <cstdint>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "blob/disk/disk_store.h"
#include "io/disk.h"
#include "io/task.h"
#include "maintenance/gc/collection_lock.h"
#include "meta/sqlite/store.h"
#include "node/identity.h"

namespace hansa::node {

struct BackupParts {
  io::Disk& disk;
  Logger& log;
  const std::string& root;
  Identity identity;
  meta::sqlite::Store* store;  // Null on a cluster member.
  blob::disk::DiskBlobStore& blobs;
  maintenance::CollectionLock& collection_lock;
};

// Creates the backup and returns the number of blobs in it. `directory` must be an absolute path. It appears atomically
// and durably when the backup is complete. Fails with ErrorCode::exists if the path exists. Fails with
// ErrorCode::unsupported if it is on another file system, if the file system has no hard links, or if the node is a
// cluster member.
io::Task<Result<std::uint64_t>> back_up(BackupParts parts, std::string directory);

}  // namespace hansa::node
