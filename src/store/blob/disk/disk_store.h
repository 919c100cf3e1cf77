// A BlobStore on a local disk (P1, P4). The root directory contains:
//
//   blobs/<algorithm>/<2 hex>/<hex>       blob content, created only by renaming a verified, fsynced file
//   blobs/<algorithm>/<2 hex>/<hex>.crc   a CRC32C per 64 KiB (sidecar.h)
//   staging/<id>                          unfinished uploads, which survive a restart
//   trash/<tick>-<algorithm>-<hex>        swept blobs, deleted two ticks later
//   quarantine/<algorithm>-<hex>-<nonce>  corrupt files, which are never served
//
// After a crash, a blob is either complete or absent. Missing or damaged checksums are rebuilt by hashing the blob when
// it is next opened. A failed fsync abandons the file and the upload (P1). Any other failure of finish() leaves the
// upload unchanged, so it can be retried. A full disk causes ErrorCode::out_of_space and loses no data. Opening a blob
// that is in the cache of open files completes on the caller's thread.
//
// The disk, clock, random source and logger must outlive the store, which must outlive its readers and staged blobs.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/log.h"
#include "store/blob/store.h"

namespace hansa::blob::disk {

// Asks that `bytes` become free for blobs, and waits at most `limit` for the attempt.
using RequestSpace = std::function<io::Task<void>(std::uint64_t bytes, io::Duration limit)>;

struct DiskStoreOptions {
  std::string root;  // Absolute path of an existing directory.
  std::string node;  // Node and disk ids for receipts.
  std::string disk;
  // How long a verified chunk is trusted. Zero verifies every read.
  io::Duration verify_every = std::chrono::hours(24);
  std::size_t open_blobs = 1024;                // Maximum number of files in the cache of open blobs.
  std::size_t chunk_memory = 32 * 1024 * 1024;  // Maximum bytes of per-chunk state in that cache.
  // Set this if the existing files cannot be trusted, as on a restored or copied disk (H4). Until mark_all_verified(),
  // such a file is hashed before it gets a receipt.
  bool unchecked = false;
  // Bytes kept free for metadata (headroom.h). With less free space, uploads fail with ErrorCode::out_of_space.
  std::uint64_t headroom = 32 * MiB;
  // Optional. Returns how many more bytes must stay free at present. Must be thread-safe and cheap.
  std::function<std::uint64_t()> further_headroom = nullptr;
  RequestSpace request_space = nullptr;  // Optional. Must be thread-safe.
  // Maximum number of corrupt files kept for inspection; further ones are deleted. Zero keeps all, since they may be
  // the only replicas.
  std::size_t max_quarantined = 0;
  // Returns the current tick of the node's view. Must be thread-safe and cheap.
  std::function<TickNumber()> current_tick;  // Required.
  // Optional. Called after a corrupt blob was quarantined, and for a blob with read errors, which stays in place. Runs
  // on any thread, with no store lock held.
  std::function<void(const oci::Digest&)> on_corrupt;
  // Optional. Called whenever a blob is stored or gets a new receipt. Runs on a pool thread, under the digest's lock.
  std::function<void(const oci::Digest&)> on_receipt = nullptr;
};

class DiskBlobStore : public BlobStore, public BlobMaintenance {
 public:
  // Creates the directories and removes leftovers of interrupted writes. Blocks; call it during startup.
  static Result<std::unique_ptr<DiskBlobStore>> open(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log,
                                                     DiskStoreOptions options);
  using BlobStore::open;
  // Declares that every file has been scrubbed since startup, which ends DiskStoreOptions::unchecked.
  virtual void mark_all_verified() = 0;
};

}  // namespace hansa::blob::disk
