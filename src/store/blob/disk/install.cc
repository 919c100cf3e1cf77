// Durably installs files under blobs/, and moves them to the quarantine after corruption or a failed fsync.
#include <algorithm>

#include "base/mutant.h"
#include "store/blob/disk/store_impl.h"

namespace hansa::blob::disk {
namespace {

// The sidecar of a smaller blob is not fsynced. Hashing the blob again after a power failure is faster than an fsync.
constexpr std::uint64_t synced_sidecar_from = MiB;
// Freeing the blocks of a file of this size takes long enough to delay other users of the locks.
constexpr std::uint64_t slow_to_free_from = MiB;
const std::string unsynced_name = "unsynced-";
constexpr std::size_t max_unsynced = 3;

// Fails if the staged file was unlinked. Its path may now belong to a different file.
Result<void> check_still_linked(DiskStaged& staged) {
  HANSA_TRY(const auto names, staged.file().links());
  if (names > 0) return {};
  return make_error(ErrorCode::conflict, Subject::upload, "the file of this upload was removed; start a new upload");
}

}  // namespace

// Creates the digest's directory durably, once per process. sync_directory() takes care of its entries.
Result<void> Store::make_directory(const oci::Digest& digest) {
  const std::string directory = paths_.directory(digest);
  {
    const MutexLock guard(mutex_);
    if (directories_.contains(directory)) return {};
  }
  const MutexLock making(making_directories_);
  // An existing directory may be left from an attempt whose fsync failed.
  const bool exists = disk_.info(directory).has_value();
  HANSA_RETURN_IF_ERROR(exists ? disk_.sync_directory(paths_.algorithm_directory(digest.algorithm()))
                               : disk_.make_directories(directory));
  const MutexLock guard(mutex_);
  directories_.insert(directory);
  return {};
}

// Records the existing directories, after syncing their parent in case a killed process did not.
Result<void> Store::find_directories(oci::Algorithm algorithm) {
  const std::string parent = paths_.algorithm_directory(algorithm);
  HANSA_TRY(const auto entries, disk_.list(parent));
  if (entries.empty()) return {};
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(parent));
  const MutexLock guard(mutex_);
  for (const auto& entry : entries) directories_.insert(parent + "/" + entry.name);
  return {};
}

// Makes the entries of the digest's directory durable once per process, including those that a killed process created.
Result<void> Store::sync_directory(const oci::Digest& digest) {
  const std::string directory = paths_.directory(digest);
  std::uint64_t unsynced = 0;
  {
    const MutexLock guard(mutex_);
    if (synced_directories_.contains(directory)) return {};
    unsynced = unsynced_names_;
  }
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(directory));
  note_synced(directory, unsynced);
  return {};
}

// `unsynced` is the value of unsynced_names_ before the fsync. If it has changed, a newer entry may not be durable.
void Store::note_synced(const std::string& directory, std::uint64_t unsynced) {
  const MutexLock guard(mutex_);
  if (unsynced == unsynced_names_) synced_directories_.insert(directory);
}

void Store::note_unsynced_name(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  synced_directories_.erase(paths_.directory(digest));
  ++unsynced_names_;
}

// Does nothing for a blob of a single chunk.
Result<void> Store::write_sidecar(const std::string& path, const oci::Digest& digest, std::uint64_t size,
                                  const ChunkSums& sums) {
  if (!has_sidecar(size)) return {};
  HANSA_TRY(auto file, disk_.open(path, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(file->truncate(0));
  HANSA_RETURN_IF_ERROR(file->write(0, as_bytes(encode_sidecar(digest, size, sums))));
  if (size < synced_sidecar_from) return {};
  return file->sync();
}

// Returns true if there is space to keep another file whose fsync failed. A few are kept for diagnosis. Their content
// was never acknowledged, so they should not use up the disk.
bool Store::can_keep_unsynced() {
  const auto kept = disk_.list(paths_.quarantine());
  const auto unsynced = [](const io::DirectoryEntry& entry) {
    return entry.name.find(unsynced_name) != std::string::npos;
  };
  return kept && static_cast<std::size_t>(std::ranges::count_if(*kept, unsynced)) < max_unsynced;
}

// After a failed fsync the file's content is undefined, even if a later fsync succeeds (P1).
void Store::abandon_staged(DiskStaged& staged, const oci::Digest& digest) {
  const auto closed = staged.take_file();
  const std::string to = paths_.quarantined(digest, unsynced_name + random_.hex(4));
  const bool moved = can_keep_unsynced() && disk_.rename(staged.path(), to);
  log_.error("failed to fsync uploaded file; abandoning it",
             {{"digest", digest.text()}, {"path", moved ? to : staged.path()}});
  if (moved) return;
  if (auto removed = disk_.remove(staged.path()); !removed) {
    log_.error("failed to remove abandoned file", {{"path", staged.path()}, {"error", removed.error().message}});
  }
}

Result<void> Store::sync_staged(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums) {
  HANSA_RETURN_IF_ERROR(write_sidecar(paths_.staged_sidecar(staged.id()), digest, staged.size(), sums));
  if (mutant(Mutant::file_not_synced)) return {};
  // XFS allocates blocks beyond the end of a growing file. It would keep them while the blob is among the open ones.
  auto synced = staged.size() > chunk_size ? staged.file().truncate(staged.size()) : Result<void>();
  if (synced) synced = staged.file().sync();
  if (synced) return {};
  abandon_staged(staged, digest);
  return std::move(synced).error().with_context("the blob could not be made durable");
}

Result<DurabilityReceipt> Store::install(DiskStaged& staged, const oci::Digest& digest,
                                         std::unique_ptr<io::File>* replaced) {
  HANSA_RETURN_IF_ERROR(staged.settle());
  HANSA_RETURN_IF_ERROR(check_still_linked(staged));
  const ChunkSums sums = staged.sums();
  HANSA_RETURN_IF_ERROR(make_directory(digest));
  auto synced = sync_staged(staged, digest, sums);
  Result<DurabilityReceipt> receipt =
      synced ? install_locked(staged, digest, sums, replaced) : Result<DurabilityReceipt>(synced.error());
  if (!receipt) {
    // Free the sidecar's space. The checksums are still in memory.
    auto removed = disk_.remove(paths_.staged_sidecar(staged.id()));
    if (!removed && removed.error().code != ErrorCode::not_found) {
      log_.warn("failed to remove leftover staging file", {{"error", removed.error().message}});
    }
  }
  return receipt;
}

void Store::install_sidecar(const std::string& id, const oci::Digest& digest) {
  const auto renamed = disk_.rename(paths_.staged_sidecar(id), paths_.sidecar(digest));
  if (renamed) return;
  log_.warn("failed to install blob checksums", {{"digest", digest.text()}, {"error", renamed.error().message}});
  const auto removed = disk_.remove(paths_.staged_sidecar(id));
  if (!removed)
    log_.debug("failed to remove staged checksums; leaving them until the next start",
               {{"error", removed.error().message}});
}

Result<DurabilityReceipt> Store::install_locked(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums,
                                                std::unique_ptr<io::File>* replaced) {
  HANSA_RETURN_IF_ERROR(check_still_linked(staged));
  const std::uint64_t unsynced = unsynced_names_;
  const MutexLock guard(lock_of(digest));
  const bool existed_before = disk_.info(paths_.file(digest)).has_value();
  if (existed_before && replaced != nullptr && staged.size() >= slow_to_free_from) {
    if (auto old = disk_.open(paths_.file(digest), io::OpenMode::read)) *replaced = *std::move(old);
  }
  // Replace any existing file, since it may be corrupt. Up to this point the upload is unchanged and can be retried.
  const bool keep = mutant(Mutant::corrupt_file_kept) && existed_before;
  HANSA_RETURN_IF_ERROR(keep ? disk_.remove(staged.path()) : disk_.rename(staged.path(), paths_.file(digest)));
  note_replaced_locked(digest);
  const std::uint64_t size = staged.size();
  auto file = staged.take_file();
  open_blobs_.drop(digest);
  // A failure is harmless. An existing sidecar describes the same content, and without one open() hashes the file.
  if (has_sidecar(size)) install_sidecar(staged.id(), digest);
  auto synced = mutant(Mutant::no_directory_sync) ? Result<void>{} : disk_.sync_directory(paths_.directory(digest));
  if (!synced) {
    abandon_installed_locked(digest, existed_before);
    return std::move(synced).error().with_context("the blob's directory entry could not be made durable");
  }
  auto blob = std::make_shared<OpenBlob>(digest, std::move(file), size, sums);
  blob->mark_verified(clock_.boot());
  open_blobs_.insert(blob);
  {
    const MutexLock inner(mutex_);
    undurable_.erase(digest);
    unreadable_.erase(digest);
  }
  note_synced(paths_.directory(digest), unsynced);
  mark_trusted(digest);
  return receipt_locked(digest);
}

// Called after the directory fsync failed. The entry may vanish in a power failure, so the blob must not count as
// stored.
void Store::abandon_installed_locked(const oci::Digest& digest, bool existed_before) {
  note_unsynced_name(digest);
  stored_.add(digest);  // The file may stay.
  // If the blob existed before, a power failure leaves either the old or the new file, and both are fsynced.
  if (existed_before) return;
  const std::string to = paths_.quarantined(digest, unsynced_name + random_.hex(4));
  const auto moved = disk_.rename(paths_.file(digest), to);
  log_.error("failed to fsync blob directory; abandoning the new blob",
             {{"digest", digest.text()}, {"path", moved ? to : paths_.file(digest)}});
  if (moved) return;
  const MutexLock guard(mutex_);
  undurable_.insert(digest);
}

DurabilityReceipt Store::receipt_locked(const oci::Digest& digest) {
  const TickNumber tick = options_.current_tick();
  if (options_.on_receipt) options_.on_receipt(digest);
  stored_.add(digest);
  const MutexLock guard(mutex_);
  if (tick > pruned_at_) {
    receipts_.prune(tick);
    pruned_at_ = tick;
  }
  receipts_.note(digest, tick);
  if (mutant(Mutant::sweep_by_wall_clock)) {
    receipts_.note(digest, static_cast<TickNumber>(clock_.wall().time_since_epoch().count()));
  }
  return DurabilityReceipt{.node = options_.node, .disk = options_.disk, .tick = tick};
}

namespace {

bool is_quarantine_full(io::Disk& disk, const std::string& directory, std::size_t limit) {
  if (limit == 0) return false;
  const auto kept = disk.list(directory);
  return kept && kept->size() >= limit;
}

}  // namespace

// Returns false if there was no file to move.
Result<bool> Store::quarantine_locked(const oci::Digest& digest) {
  open_blobs_.drop(digest);
  const bool full = is_quarantine_full(disk_, paths_.quarantine(), options_.max_quarantined);
  const std::string to = full ? "" : paths_.quarantined(digest, random_.hex(4));
  auto moved = to.empty() ? disk_.remove(paths_.file(digest)) : disk_.rename(paths_.file(digest), to);
  if (!moved && moved.error().code == ErrorCode::not_found) return false;
  // The file stays in place. The error makes the caller record it as unreadable.
  if (!moved) {
    return make_error(ErrorCode::io, Subject::blob,
                      "the damaged blob " + digest.text() + " could not be quarantined: " + moved.error().message);
  }
  if (to.empty()) {
    log_.error("deleted corrupt blob because the quarantine is full", {{"digest", digest.text()}});
  } else {
    log_.error("quarantined corrupt blob", {{"digest", digest.text()}, {"path", to}});
  }
  // Failures here are harmless. A stray sidecar is unused, and a file that reappears after a power failure is detected
  // as corrupt again.
  const auto removed = disk_.remove(paths_.sidecar(digest));
  const auto synced = disk_.sync_directory(paths_.directory(digest));
  if (!removed || !synced) {
    log_.warn("failed to clean up after quarantining a blob",
              {{"checksums_removed", removed.has_value()}, {"directory_synced", synced.has_value()}});
  }
  return true;
}

}  // namespace hansa::blob::disk
