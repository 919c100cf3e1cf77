// The implementation of DiskBlobStore, private to this directory. It is split into disk_store.cc (request paths),
// install.cc (durable renames and quarantine), damage.cc (corruption and read errors) and maintenance.cc (listing,
// sweep and trash).
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/io/executor.h"
#include "base/io/single_flight.h"
#include "base/mutex.h"
#include "store/blob/disk/blob_paths.h"
#include "store/blob/disk/disk_store.h"
#include "store/blob/disk/open_blob.h"
#include "store/blob/disk/recent_receipts.h"
#include "store/blob/disk/staged.h"
#include "store/blob/disk/unreadable_blobs.h"
#include "store/blob/disk/write_space.h"

namespace hansa::blob::disk {

// Wraps a read error of a blob's file. Subject::blob distinguishes it from I/O errors that do not concern the file.
Error unreadable(const oci::Digest& digest, const Error& error);

class Store final : public DiskBlobStore {
 public:
  Store(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log, DiskStoreOptions options)
      : disk_(disk),
        clock_(clock),
        random_(random),
        log_(log),
        options_(std::move(options)),
        paths_(options_.root),
        space_({disk, options_.root, options_.headroom, options_.further_headroom}, options_.request_space),
        background_(disk, paths_.staging()),
        open_blobs_(options_.open_blobs, options_.chunk_memory),
        unchecked_(options_.unchecked),
        started_at_(options_.current_tick()) {}
  Result<void> prepare();

  io::Task<Result<BlobInfo>> stat(oci::Digest digest) override;
  io::Task<Result<BlobInfo>> examine(oci::Digest digest, std::uint64_t expected_size) override;
  io::Task<Result<std::shared_ptr<BlobReader>>> open(oci::Digest digest) override;
  io::Task<Result<std::shared_ptr<StagedReader>>> read_staged(std::string id) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> reserve_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> reopen_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> adopt_staged(std::string id, std::string file,
                                                             oci::Algorithm algorithm) override;
  io::Task<Result<void>> discard_staged(std::string id) override;
  io::Task<Result<std::vector<std::string>>> list_staged() override;
  io::Task<Result<void>> check_space(std::uint64_t more) override;
  io::Task<Result<DurabilityReceipt>> finish(std::shared_ptr<StagedBlob> staged, oci::Digest expected) override;
  io::Task<Result<DurabilityReceipt>> finish_with(std::shared_ptr<StagedBlob> staged, std::string last,
                                                  oci::Digest expected) override;
  io::Task<Result<DurabilityReceipt>> put(oci::Digest digest, std::string content) override;
  io::Task<Result<DurabilityReceipt>> renew_receipt(oci::Digest digest) override;

  io::Task<Result<std::vector<StoredBlob>>> list(std::optional<oci::Digest> after, std::size_t limit) override;
  std::uint64_t unlisted() const override { return unlisted_; }
  oci::ChangedDigests::Taken take_stored() override { return stored_.take(); }
  io::Task<std::vector<oci::Digest>> absent(std::vector<oci::Digest> digests) override;
  io::Task<Result<std::size_t>> sweep(std::vector<oci::Digest> digests,
                                      std::function<bool(const oci::Digest&)> is_unreferenced) override;
  io::Task<Result<bool>> drop(oci::Digest digest, std::function<bool()> may_drop) override;
  io::Task<Result<std::size_t>> empty_trash() override;
  io::Task<Result<std::size_t>> restore_trash() override;
  io::Task<Result<void>> scrub(oci::Digest digest) override;
  void mark_all_verified() override;

  // Blocking operations for BlobReader.
  Result<void> verify_now(OpenBlob& blob, std::uint64_t offset, std::uint64_t length);
  Result<std::size_t> read_now(OpenBlob& blob, std::uint64_t offset, Bytes out);
  struct Part {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };
  // Handles a failed read of `part`. Quarantines the blob if it is corrupt, and records it if it is unreadable.
  io::Task<void> handle_read_error(oci::Digest digest, ErrorCode error, Part part);
  bool is_verified(const OpenBlob& blob, std::uint64_t offset, std::uint64_t length) const {
    return blob.is_verified(offset, length, clock_.boot(), options_.verify_every);
  }

 private:
  // The result of hashing a whole file.
  struct Hashed {
    // True if the content matches the digest.
    bool valid = false;
    std::uint64_t size = 0;
    ChunkSums sums;
  };

  Mutex& lock_of(const oci::Digest& digest) { return locks_[std::hash<oci::Digest>{}(digest) % locks_.size()]; }

  // The functions below that do not return a Task block and run on a pool thread. The suffix "_locked" means that the
  // caller holds the digest's lock.

  // What to do with a blob that has no valid checksums. With hash_small, open_now() returns null instead of hashing a
  // blob larger than max_piece.
  enum class MissingSums : std::uint8_t { hash_small, hash };
  Result<std::shared_ptr<OpenBlob>> open_now(const oci::Digest& digest, MissingSums missing_sums);
  Result<std::shared_ptr<OpenBlob>> open_locked(const oci::Digest& digest, MissingSums missing_sums);
  std::optional<ChunkSums> read_sidecar(const oci::Digest& digest, std::uint64_t size);
  Result<std::shared_ptr<OpenBlob>> rebuild_locked(const oci::Digest& digest, std::unique_ptr<io::File> file);
  io::Task<Result<oci::Digest>> digest_of(DiskStaged& staged, oci::Algorithm algorithm);
  Result<DurabilityReceipt> put_now(const oci::Digest& digest, const std::string& content);
  bool is_trusted(const oci::Digest& digest);
  void mark_trusted(const oci::Digest& digest);
  Result<DurabilityReceipt> renew_now(const oci::Digest& digest);
  Result<void> discard_now(const std::string& id);
  Result<void> write_sidecar(const std::string& path, const oci::Digest& digest, std::uint64_t size,
                             const ChunkSums& sums);

  // install.cc
  Result<void> make_directory(const oci::Digest& digest);
  Result<void> find_directories(oci::Algorithm algorithm);
  Result<void> sync_directory(const oci::Digest& digest);
  void note_synced(const std::string& directory, std::uint64_t unsynced);
  void note_unsynced_name(const oci::Digest& digest);
  // If a large file is replaced, stores it in `replaced`, so that the caller decides when its blocks are freed.
  Result<DurabilityReceipt> install(DiskStaged& staged, const oci::Digest& digest,
                                    std::unique_ptr<io::File>* replaced = nullptr);
  Result<void> sync_staged(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums);
  Result<DurabilityReceipt> install_locked(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums,
                                           std::unique_ptr<io::File>* replaced);
  void install_sidecar(const std::string& id, const oci::Digest& digest);
  void abandon_staged(DiskStaged& staged, const oci::Digest& digest);
  bool can_keep_unsynced();
  void abandon_installed_locked(const oci::Digest& digest, bool existed_before);
  DurabilityReceipt receipt_locked(const oci::Digest& digest);
  Result<bool> quarantine_locked(const oci::Digest& digest);

  // damage.cc
  Result<Hashed> hash_file(io::File& file, const oci::Digest& digest);
  Result<void> repair_sidecar_locked(const oci::Digest& digest, const Hashed& hashed);
  struct Scrubbing;
  io::Task<Result<void>> scrub_on(io::Pool pool, oci::Digest digest);
  Result<bool> scrub_step(Scrubbing& now);
  Result<void> finish_scrub(Scrubbing& now);
  io::Task<Result<void>> hash_shared(oci::Digest digest);
  void note_replaced_locked(const oci::Digest& digest);
  void check_open_file(const oci::Digest& digest);
  void note_unreadable(const oci::Digest& digest);

  // maintenance.cc
  Result<std::size_t> sweep_now(const std::vector<oci::Digest>& digests,
                                const std::function<bool(const oci::Digest&)>& is_unreferenced);
  Result<bool> move_to_trash(const oci::Digest& digest, const std::function<bool(const oci::Digest&)>& is_unreferenced);
  Result<std::vector<std::string>> old_trash();  // Returns the names of the files that are due for deletion.
  Result<std::size_t> restore_trash_now();
  Result<bool> restore_one(const std::string& name, const oci::Digest& digest);
  Result<std::vector<StoredBlob>> list_now(const std::optional<oci::Digest>& after, std::size_t limit);
  void remove_stray_sidecars(oci::Algorithm algorithm, const std::string& path,
                             const std::vector<io::DirectoryEntry>& entries);
  void list_directory(oci::Algorithm algorithm, const std::string& directory, const std::optional<oci::Digest>& after,
                      std::vector<StoredBlob>& out);

  io::Disk& disk_;
  io::Clock& clock_;
  io::Random& random_;
  Logger& log_;
  DiskStoreOptions options_;
  BlobPaths paths_;
  WriteSpace space_;
  BackgroundIo background_;
  OpenBlobs open_blobs_;
  UnreadableBlobs unreadable_;
  std::atomic<bool> unchecked_;
  std::atomic<std::uint64_t> unlisted_ = 0;
  oci::ChangedDigests stored_;

  Mutex making_directories_;  // Acquired before mutex_.
  // Striped per-digest locks, taken only in blocking work. There are many because one is held across a directory fsync.
  std::array<Mutex, 1024> locks_;
  Mutex mutex_;  // Acquired after a digest's lock.
  // The tick at which the store was opened.
  TickNumber started_at_ HANSA_GUARDED_BY(mutex_);
  // Directories that are known to exist durably.
  std::set<std::string> directories_ HANSA_GUARDED_BY(mutex_);
  // Directories whose entries are all durable, including those created by earlier processes.
  std::set<std::string> synced_directories_ HANSA_GUARDED_BY(mutex_);
  // Counts directory entries that were created without a successful fsync. Changed only under mutex_.
  std::atomic<std::uint64_t> unsynced_names_ = 0;
  // While unchecked_ is set, the blobs that this process has hashed or written.
  std::set<oci::Digest> trusted_ HANSA_GUARDED_BY(mutex_);
  // Blobs whose directory fsync failed and whose files could not be moved away. They get no receipts.
  std::set<oci::Digest> undurable_ HANSA_GUARDED_BY(mutex_);
  std::set<Scrubbing*> scrubbing_ HANSA_GUARDED_BY(mutex_);
  // Blobs that are being hashed for a reader, so that other readers can wait for the result.
  io::SingleFlight<oci::Digest, void> hashes_;
  RecentReceipts receipts_ HANSA_GUARDED_BY(mutex_);
  TickNumber pruned_at_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::blob::disk
