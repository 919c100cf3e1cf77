// Interfaces for content-addressed blob storage (docs/design/blobs.md; P1, P4). The store has no notion of
// repositories. The catalog, not the presence of a file, decides whether a blob exists for a client.
//
// Thread safety: unless noted otherwise, methods may be called from any executor thread. Blocking work runs on the
// executor's pools.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/io/byte_source.h"
#include "base/io/task.h"
#include "base/oci/changed_digests.h"
#include "base/oci/digest.h"
#include "base/result.h"

namespace hansa::blob {

using TickNumber = std::uint64_t;  // A tick of the catalog's GC clock.

inline constexpr std::size_t chunk_size = 64 * 1024;  // Bytes covered by one CRC32C checksum.

// Confirms that a blob is fsynced on this disk. The store checked this under the digest's lock while the node's view
// was at `tick`, and does not sweep the blob until two ticks later (H1).
struct DurabilityReceipt {
  std::string node;
  std::string disk;
  TickNumber tick = 0;
};

// Reads one blob. The content stays readable for the lifetime of the reader, even if the blob is swept.
class BlobReader {
 public:
  virtual ~BlobReader() = default;
  virtual std::uint64_t size() const = 0;
  // Verifies the checksums of the chunks that cover the range, unless this process did so within verifyEvery. Fails
  // with ErrorCode::corrupt on a mismatch, in which case the store quarantines the file and calls its on_corrupt hook.
  virtual io::Task<Result<void>> verify(std::uint64_t offset, std::uint64_t length) = 0;
  // Returns true if verify() would not need to read the disk for this range.
  virtual bool is_verified(std::uint64_t offset, std::uint64_t length) const = 0;
  // Reads verified bytes at `offset`. A reader of a stored file returns fewer than out.size() only at the end of the
  // blob. See is_partial() for a blob that is still arriving.
  virtual io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) = 0;
  // Returns a file descriptor for sendfile() of verified ranges, or -1 if there is none.
  virtual int descriptor() const = 0;
  // Returns true if the blob is still being fetched. Reads then wait for the data and may be short. Their bytes may be
  // unverified: only the last bytes are withheld until the digest matches, so the caller must read to the end.
  virtual bool is_partial() const { return false; }
  // Returns true if the blob passes through this node without a copy, so that each further reader costs a transfer.
  virtual bool is_passing() const { return false; }
};

// The content of an unfinished upload. It survives a restart as a file, and is then hashed again from the start (H12).
//
// Thread safety: not thread-safe. The registry's upload sessions allow one request at a time.
class StagedBlob {
 public:
  virtual ~StagedBlob() = default;
  virtual std::uint64_t size() const = 0;
  // Appends `data`. On failure, the size is unchanged.
  virtual io::Task<Result<void>> append(ConstBytes data) = 0;
  // Fails with ErrorCode::out_of_space if `more` bytes would not fit now. This reserves nothing.
  virtual io::Task<Result<void>> check_space(std::uint64_t more) = 0;
  virtual oci::Algorithm algorithm() const = 0;
  // Returns false after finish() or a failed fsync. The blob can then be neither appended to nor finished.
  virtual bool usable() const = 0;
};

// Reads a staged blob while it is being appended to. The bytes are not verified, so the caller must check the digest of
// the whole. The reader stays valid even if the staged blob is finished or discarded.
class StagedReader {
 public:
  virtual ~StagedReader() = default;
  // Returns fewer than out.size() bytes only at the current end, and 0 if there is no data at `offset` yet.
  virtual io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) = 0;
  // Returns a file descriptor for sendfile(), or -1 if there is none.
  virtual int descriptor() const = 0;
  virtual io::Task<Result<std::uint64_t>> size() = 0;  // Returns the current size.
};

struct BlobInfo {
  std::uint64_t size = 0;
};

// An entry of BlobMaintenance::list().
struct StoredBlob {
  oci::Digest digest;
  std::uint64_t size = 0;
};

inline constexpr std::size_t max_missing_listed = 1000;

struct ScrubReport {
  std::uint64_t checked = 0;  // Number of blobs.
  std::uint64_t checked_bytes = 0;
  std::vector<oci::Digest> corrupt;     // These were quarantined.
  std::vector<oci::Digest> unreadable;  // These had read errors and were left in place.
  std::uint64_t unlisted = 0;           // Files and directories that could not be listed.
  // Blobs that are visible in the catalog but have no file, because it was quarantined earlier or removed externally.
  std::uint64_t missing = 0;
  std::vector<oci::Digest> first_missing;  // At most max_missing_listed of them.
};

class BlobStore {
 public:
  virtual ~BlobStore() = default;

  // Fails with ErrorCode::not_found if the file is absent or known to be unreadable. On success, the file's directory
  // entry is durable and no sweep of it is in progress, so a referenced blob will stay.
  virtual io::Task<Result<BlobInfo>> stat(oci::Digest digest) = 0;
  // Like stat(), but also notices a file that another program has removed or cut short. `expected_size` is a hint: a
  // file of another size is checked against its checksums or its digest, and counts as absent only if it is corrupt.
  virtual io::Task<Result<BlobInfo>> examine(oci::Digest digest, std::uint64_t /*expected_size*/) {
    return stat(std::move(digest));
  }
  virtual io::Task<Result<std::shared_ptr<BlobReader>>> open(oci::Digest digest) = 0;

  // Create or reopen a staged blob. `id` is a session id that is safe as a file name. create_staged() fails with
  // ErrorCode::exists if the id is in use, and reopen_staged() with ErrorCode::not_found if it is not.
  virtual io::Task<Result<std::shared_ptr<StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) = 0;
  virtual io::Task<Result<std::shared_ptr<StagedBlob>>> reopen_staged(std::string id, oci::Algorithm algorithm) = 0;
  // Like create_staged() for a fresh id, but may defer creating the file until the first append (even an empty one) or
  // finish(). Until then, the blob cannot be listed, read or reopened.
  virtual io::Task<Result<std::shared_ptr<StagedBlob>>> reserve_staged(std::string id, oci::Algorithm algorithm);
  // Stages an existing file by hard-linking and hashing it. The original stays in place and must not be modified
  // afterwards. Fails with ErrorCode::unsupported if the file cannot be linked, for example because it is on another
  // file system or belongs to another user.
  virtual io::Task<Result<std::shared_ptr<StagedBlob>>> adopt_staged(std::string id, std::string file,
                                                                     oci::Algorithm algorithm);
  // Fails with ErrorCode::not_found if the staged blob does not exist or was finished.
  virtual io::Task<Result<std::shared_ptr<StagedReader>>> read_staged(std::string id) = 0;
  virtual io::Task<Result<void>> discard_staged(std::string id) = 0;  // Succeeds if the blob is absent.
  virtual io::Task<Result<std::vector<std::string>>> list_staged() = 0;
  // Fails with ErrorCode::out_of_space if `more` bytes could not be staged now. This reserves nothing.
  virtual io::Task<Result<void>> check_space(std::uint64_t more);

  // Stores a staged blob, which may be empty, under `expected`. Fsyncs the file, renames it over any existing one and
  // fsyncs the directory. On success, the blob is durable and no longer staged. Fails with ErrorCode::invalid, changing
  // nothing, if the digest does not match. If an fsync fails, the file is quarantined and the call fails (P1).
  virtual io::Task<Result<DurabilityReceipt>> finish(std::shared_ptr<StagedBlob> staged, oci::Digest expected) = 0;
  // Appends `last`, which is at most one chunk, and calls finish(). Implementations may do both in one step.
  virtual io::Task<Result<DurabilityReceipt>> finish_with(std::shared_ptr<StagedBlob> staged, std::string last,
                                                          oci::Digest expected);

  // Stores small content, such as a manifest, in one step and with the same guarantees as finish().
  virtual io::Task<Result<DurabilityReceipt>> put(oci::Digest digest, std::string content) = 0;

  // Returns a new receipt for a stored blob. Fails with ErrorCode::not_found if the file is absent or known to be
  // unreadable.
  virtual io::Task<Result<DurabilityReceipt>> renew_receipt(oci::Digest digest) = 0;
};

// Operations for garbage collection and scrubbing, which request handlers do not need.
class BlobMaintenance {
 public:
  virtual ~BlobMaintenance() = default;
  // Lists blobs with digests greater than `after`, in order. A page ends at a directory boundary, so it has at least
  // `limit` entries unless it is the last. Files and directories that cannot be read are skipped so that they do not
  // block garbage collection.
  virtual io::Task<Result<std::vector<StoredBlob>>> list(std::optional<oci::Digest> after, std::size_t limit) = 0;
  // Returns how many files and directories list() has skipped since the store was opened.
  virtual std::uint64_t unlisted() const = 0;
  // Returns the blobs that were stored or restored, or got another receipt, since the previous call.
  virtual oci::ChangedDigests::Taken take_stored() = 0;
  // Returns the digests that have no file. Also drops any cached open file for them, so that clients are asked to push
  // them again.
  virtual io::Task<std::vector<oci::Digest>> absent(std::vector<oci::Digest> digests) = 0;
  // Moves a blob to the trash if `is_unreferenced` returns true under the digest's lock and two ticks have passed since
  // both its last receipt and the start of the process (H1). Returns the number of blobs moved; on failure, some may
  // have been moved. `is_unreferenced` runs on a pool thread and must read the current view. Blobs in the same
  // directory share one fsync.
  virtual io::Task<Result<std::size_t>> sweep(std::vector<oci::Digest> digests,
                                              std::function<bool(const oci::Digest&)> is_unreferenced) = 0;
  // Deletes a replica that other members have confirmed, if `may_drop` returns true under the digest's lock. `may_drop`
  // runs on a pool thread. Returns its result.
  virtual io::Task<Result<bool>> drop(oci::Digest digest, std::function<bool()> may_drop) = 0;
  // Deletes files that were moved to the trash at least two ticks ago, and returns their number.
  virtual io::Task<Result<std::size_t>> empty_trash() = 0;
  // Durably moves files from the trash back into the store, except blobs that were stored again, and returns their
  // number. Unreferenced ones can be swept again after two ticks.
  virtual io::Task<Result<std::size_t>> restore_trash() = 0;
  // Hashes the whole blob. If the digest does not match, quarantines the file and fails with ErrorCode::corrupt.
  virtual io::Task<Result<void>> scrub(oci::Digest digest) = 0;
};

// ReaderBody reads a blob in order, from an offset to its end. It serves one caller.
class ReaderBody final : public io::ByteSource {
 public:
  ReaderBody(std::shared_ptr<BlobReader> reader, std::uint64_t offset) : reader_(std::move(reader)), offset_(offset) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (offset_ >= reader_->size()) co_return std::size_t{0};
    HANSA_CO_TRY(const std::size_t count, co_await reader_->read(offset_, out));
    offset_ += count;
    co_return count;
  }

 private:
  const std::shared_ptr<BlobReader> reader_;
  std::uint64_t offset_;
};

}  // namespace hansa::blob
