// The implementation of DiskBlobStore; private to this directory. disk_store.cc has what requests use, maintenance.cc what
// upkeep uses, install.cc how a name appears and disappears, link_all.cc second names for backups, damage.cc what
// becomes of bytes that are not as they were.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "blob/disk/disk_store.h"
#include "blob/disk/headroom.h"
#include "blob/disk/blob_paths.h"
#include "blob/disk/open_blob.h"
#include "blob/disk/staged.h"
#include "io/executor.h"
#include "io/wait.h"
#include "base/mutex.h"

namespace hansa::blob::disk {

// An error with the blob as its subject says that the disk does not give its bytes; others may be of the process.
Error unreadable(const oci::Digest& digest, const Error& error);

class Store final : public DiskBlobStore {
 public:
  Store(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log, DiskStoreOptions options)
      : disk_(disk),
        clock_(clock),
        random_(random),
        log_(log),
        options_(std::move(options)),
        layout_(options_.root),
        headroom_(disk, options_.root, options_.headroom),
        open_blobs_(options_.open_blobs, options_.chunk_memory),
        started_at_(options_.current_tick()),
        unchecked_(options_.unchecked) {}
  Result<void> prepare();

  io::Task<Result<BlobInfo>> stat(oci::Digest digest) override;
  io::Task<Result<std::shared_ptr<BlobReader>>> open(oci::Digest digest) override;
  io::Task<Result<std::shared_ptr<StagedReader>>> read_staged(std::string id) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> reserve_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> reopen_staged(std::string id, oci::Algorithm algorithm) override;
  io::Task<Result<std::shared_ptr<StagedBlob>>> adopt_staged(std::string id, std::string file,
                                                             oci::Algorithm algorithm) override;
  io::Task<Result<void>> discard_staged(std::string id) override;
  io::Task<Result<std::vector<std::string>>> list_staged() override;
  io::Task<Result<Receipt>> finish(std::shared_ptr<StagedBlob> staged, oci::Digest expected) override;
  io::Task<Result<Receipt>> finish_with(std::shared_ptr<StagedBlob> staged, std::string last,
                                        oci::Digest expected) override;
  io::Task<Result<Receipt>> put(oci::Digest digest, std::string content) override;
  io::Task<Result<Receipt>> renew_receipt(oci::Digest digest) override;

  io::Task<Result<std::vector<StoredBlob>>> list(std::optional<oci::Digest> after, std::size_t limit) override;
  std::uint64_t unlisted() const override { return unlisted_; }
  io::Task<std::vector<oci::Digest>> absent(std::vector<oci::Digest> digests) override;
  io::Task<Result<std::size_t>> sweep(std::vector<oci::Digest> digests,
                                      std::function<bool(const oci::Digest&)> unnamed) override;
  io::Task<Result<std::size_t>> empty_trash() override;
  io::Task<Result<std::size_t>> restore_trash() override;
  io::Task<Result<void>> scrub(oci::Digest digest) override;
  io::Task<Result<std::uint64_t>> link_all(std::string root) override;
  void believe_all() override;

  // For readers.
  Result<void> verify_now(OpenBlob& blob, std::uint64_t offset, std::uint64_t length);
  Result<std::size_t> read_now(OpenBlob& blob, std::uint64_t offset, Bytes out);
  // After such an error for a part of it: what is damaged is put away, what cannot be read is remembered.
  struct Part {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };
  io::Task<void> look_into(oci::Digest digest, ErrorCode error, Part part);
  bool is_verified(const OpenBlob& blob, std::uint64_t offset, std::uint64_t length) const {
    return blob.is_verified(offset, length, clock_.boot(), options_.verify_every);
  }

 private:
  Result<std::uint64_t> link_directory(const std::string& from, const std::string& to);  // how many blobs
  // What hashing a whole file tells.
  struct Hashed {
    bool sound = false;
    std::uint64_t size = 0;
    ChunkSums sums;
  };

  Mutex& lock_of(const oci::Digest& digest) { return locks_[std::hash<oci::Digest>{}(digest) % locks_.size()]; }

  // All of these are blocking work, on a pool's thread. "_locked": with the digest's lock held.
  // Null: it has no sound sums and is too large to be hashed in one piece.
  enum class Unsummed : std::uint8_t { hash_small, hash };
  Result<std::shared_ptr<OpenBlob>> open_now(const oci::Digest& digest, Unsummed unsummed);
  Result<std::shared_ptr<OpenBlob>> open_locked(const oci::Digest& digest, Unsummed unsummed);
  std::optional<ChunkSums> read_sidecar(const oci::Digest& digest, std::uint64_t size);
  Result<std::shared_ptr<OpenBlob>> rebuild_locked(const oci::Digest& digest, std::unique_ptr<io::File> file);
  io::Task<Result<oci::Digest>> digest_of(DiskStaged& staged, oci::Algorithm algorithm);
  Result<Receipt> put_now(const oci::Digest& digest, const std::string& content);
  bool is_believed(const oci::Digest& digest);
  void believe(const oci::Digest& digest);
  Result<Receipt> renew_now(const oci::Digest& digest);
  Result<void> discard_now(const std::string& id);
  Result<void> write_sidecar(const std::string& path, const oci::Digest& digest, std::uint64_t size,
                             const ChunkSums& sums);

  // install.cc
  Result<void> make_directory(const oci::Digest& digest);
  Result<void> find_directories(oci::Algorithm algorithm);
  Result<void> sync_directory(const oci::Digest& digest);
  void note_synced(const std::string& directory, std::uint64_t unsynced);
  void note_unsynced_name(const oci::Digest& digest);
  Result<Receipt> install(DiskStaged& staged, const oci::Digest& digest);
  Result<void> sync_staged(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums);
  Result<Receipt> install_locked(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums);
  void name_sidecar(const std::string& id, const oci::Digest& digest);
  void give_up_staged(DiskStaged& staged, const oci::Digest& digest);
  bool keeps_unsynced();
  void give_up_name_locked(const oci::Digest& digest, bool named_before);
  Receipt receipt_locked(const oci::Digest& digest);
  Result<bool> quarantine_locked(const oci::Digest& digest);
  bool quarantine_is_full();

  // damage.cc
  Result<Hashed> hash_file(io::File& file, const oci::Digest& digest);
  Result<void> mend_sidecar_locked(const oci::Digest& digest, const Hashed& hashed);
  struct Scrubbing;
  io::Task<Result<void>> scrub_on(io::Pool pool, oci::Digest digest);
  Result<bool> scrub_step(Scrubbing& now);
  Result<void> take_hashed(Scrubbing& now);
  io::Task<Result<void>> examine(oci::Digest digest);
  void note_replaced_locked(const oci::Digest& digest);
  bool is_still_unreadable(const oci::Digest& digest, Part part);
  void note_unreadable(const oci::Digest& digest);
  bool is_unreadable(const oci::Digest& digest);

  // maintenance.cc
  Result<std::size_t> sweep_now(const std::vector<oci::Digest>& digests,
                                const std::function<bool(const oci::Digest&)>& unnamed);
  Result<bool> move_to_trash(const oci::Digest& digest, const std::function<bool(const oci::Digest&)>& unnamed);
  Result<std::vector<std::string>> old_trash();  // names
  std::size_t unlink_trash(std::span<const std::string> names);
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
  Layout layout_;
  Headroom headroom_;
  OpenBlobs open_blobs_;
  TickNumber started_at_;
  std::atomic<bool> unchecked_;
  std::atomic<std::uint64_t> unlisted_ = 0;

  Mutex making_directories_;  // taken before mutex_
  // Per-digest locks, striped; only inside blocking work.
  std::array<Mutex, 1024> locks_;             // held over the fsync of a directory: few digests should share one
  Mutex mutex_;                               // of what follows; taken after a digest's lock
  std::set<std::string> directories_;                  // that are there, durably
  std::set<std::string> synced_directories_;           // all names in them are durable, also those of earlier processes
  std::set<oci::Digest> believed_;                 // hashed or written by this process, while others are unchecked
  std::atomic<std::uint64_t> unsynced_names_ = 0;  // how many came without that; changed under mutex_
  // Names whose fsync failed and that could not be taken back: they give no receipts.
  std::set<oci::Digest> undurable_;
  // The disk gives errors for their bytes: as good as absent for whoever may push them or has others' copies.
  std::set<oci::Digest> unreadable_;
  std::set<Scrubbing*> scrubbing_;
  // Who waits for the end of a file's hashing that a reader began.
  std::map<oci::Digest, std::vector<io::Completion<Result<void>>>> examined_;
  std::map<oci::Digest, TickNumber> receipts_;  // last receipt of each digest, of the last ticks only
  TickNumber pruned_at_ = 0;
};

}  // namespace hansa::blob::disk
