// Backup: the data of a single node in a directory of their own, made while it serves. The bytes get a second name there,
// so nothing is copied but the metadata, as they are at one moment. A node that starts on that directory, or on a copy of
// it, has every acknowledged tag and image of that moment (P1, P2), and checks all bytes before it believes them.
//
// Thread rule: any executor's thread; one at a time. Everything given outlives the task.
#pragma once

#include <cstdint>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "blob/disk/disk_store.h"
#include "io/disk.h"
#include "io/task.h"
#include "meta/sqlite/store.h"
#include "node/identity.h"
#include "maintenance/maintenance.h"

namespace hansa::node {

struct BackupParts {
  io::Disk& disk;
  Logger& log;
  const std::string& root;
  Identity identity;
  meta::sqlite::Store* store;  // null: of a member of a cluster
  blob::disk::DiskBlobStore& blobs;
  maintenance::Maintenance& upkeep;
};

// How many blobs it holds. `directory`: absolute; it appears when all is in it, durably, or not at all. exists: there is
// something. unsupported: it lies on another file system than the data, or that knows no links; or the node is a member
// of a cluster.
io::Task<Result<std::uint64_t>> back_up(BackupParts parts, std::string directory);

}  // namespace hansa::node
