// How a name appears under blobs/ and how it goes when something is wrong.
#include <algorithm>

#include "base/mutant.h"
#include "blob/disk/store_impl.h"

namespace hansa::blob::disk {
namespace {

// Sums of a smaller blob are not fsynced: after a power cut it is hashed again in less time than an fsync takes.
constexpr std::uint64_t synced_sidecar_from = MiB;
const std::string unsynced_name = "unsynced-";
constexpr std::size_t max_unsynced = 3;

// Whatever has the name of a removed file now is another one, of other bytes.
Result<void> check_named(DiskStaged& staged) {
  HANSA_TRY(const auto names, staged.file().links());
  if (names > 0) return {};
  return make_error(ErrorCode::conflict, Subject::upload, "the file of this upload was removed; begin a new one");
}

}  // namespace

// Once per process: of a directory that was there at the start only the names in it may be undurable (sync_directory).
Result<void> Store::make_directory(const oci::Digest& digest) {
  const std::string directory = layout_.directory(digest);
  {
    const MutexLock guard(mutex_);
    if (directories_.contains(directory)) return {};
  }
  const MutexLock making(making_directories_);
  // One that is there may be of a try whose sync failed.
  const bool is_there = disk_.info(directory).has_value();
  HANSA_CHECK(is_there ? disk_.sync_directory(layout_.algorithm_directory(digest.algorithm()))
                       : disk_.make_directories(directory));
  const MutexLock guard(mutex_);
  directories_.insert(directory);
  return {};
}

// A process that was killed may have made some and not synced them.
Result<void> Store::find_directories(oci::Algorithm algorithm) {
  const std::string above = layout_.algorithm_directory(algorithm);
  HANSA_TRY(const auto there, disk_.list(above));
  if (there.empty()) return {};
  HANSA_CHECK(disk_.sync_directory(above));
  const MutexLock guard(mutex_);
  for (const auto& entry : there) directories_.insert(above + "/" + entry.name);
  return {};
}

// Makes the names in the digest's directory durable, once per process: those that a killed process made as well.
Result<void> Store::sync_directory(const oci::Digest& digest) {
  const std::string directory = layout_.directory(digest);
  std::uint64_t unsynced = 0;
  {
    const MutexLock guard(mutex_);
    if (synced_directories_.contains(directory)) return {};
    unsynced = unsynced_names_;
  }
  HANSA_CHECK(disk_.sync_directory(directory));
  note_synced(directory, unsynced);
  return {};
}

// `unsynced` as it was before the sync: a name that came since may not be durable.
void Store::note_synced(const std::string& directory, std::uint64_t unsynced) {
  const MutexLock guard(mutex_);
  if (unsynced == unsynced_names_) synced_directories_.insert(directory);
}

void Store::note_unsynced_name(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  synced_directories_.erase(layout_.directory(digest));
  ++unsynced_names_;
}

// None for a blob of one chunk.
Result<void> Store::write_sidecar(const std::string& path, const oci::Digest& digest, std::uint64_t size,
                                  const ChunkSums& sums) {
  if (!has_sidecar(size)) return {};
  HANSA_TRY(auto file, disk_.open(path, io::OpenMode::create));
  HANSA_CHECK(file->truncate(0));
  HANSA_CHECK(file->write(0, as_bytes(encode_sidecar(digest, size, sums))));
  if (size < synced_sidecar_from) return {};
  return file->sync();
}

// Some are kept for whoever wants to know what the disk did to them. Nobody was promised their bytes, so they do not
// fill the disk.
bool Store::keeps_unsynced() {
  const auto kept = disk_.list(layout_.quarantine());
  const auto unsynced = [](const io::DirectoryEntry& entry) {
    return entry.name.find(unsynced_name) != std::string::npos;
  };
  return kept && static_cast<std::size_t>(std::ranges::count_if(*kept, unsynced)) < max_unsynced;
}

// A file whose fsync failed holds anything from now on, whatever a later fsync says (P1).
void Store::give_up_staged(DiskStaged& staged, const oci::Digest& digest) {
  const auto closed = staged.take_file();
  const std::string to = layout_.quarantined(digest, unsynced_name + random_.hex(4));
  const bool moved = keeps_unsynced() && disk_.rename(staged.path(), to);
  log_.error("an fsync failed; the file is given up",
             {{"digest", digest.text()}, {"path", moved ? to : staged.path()}});
  if (moved) return;
  if (auto removed = disk_.remove(staged.path()); !removed) {
    log_.error("cannot remove it either", {{"path", staged.path()}, {"error", removed.error().message}});
  }
}

Result<void> Store::sync_staged(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums) {
  HANSA_CHECK(write_sidecar(layout_.staged_sidecar(staged.id()), digest, staged.size(), sums));
  if (mutant(Mutant::file_not_synced)) return {};
  auto synced = staged.file().sync();
  if (synced) return {};
  give_up_staged(staged, digest);
  return std::move(synced).error().with_context("the blob could not be made durable");
}

Result<Receipt> Store::install(DiskStaged& staged, const oci::Digest& digest) {
  HANSA_CHECK(staged.settle());
  HANSA_CHECK(check_named(staged));
  const ChunkSums sums = staged.sums();
  HANSA_CHECK(make_directory(digest));
  auto synced = sync_staged(staged, digest, sums);
  Result<Receipt> receipt = synced ? install_locked(staged, digest, sums) : Result<Receipt>(synced.error());
  if (!receipt) {
    // Gives its space back; the sums themselves are in memory.
    auto removed = disk_.remove(layout_.staged_sidecar(staged.id()));
    if (!removed && removed.error().code != ErrorCode::not_found) {
      log_.warn("cannot remove what a failed write left", {{"error", removed.error().message}});
    }
  }
  return receipt;
}

void Store::name_sidecar(const std::string& id, const oci::Digest& digest) {
  const auto named = disk_.rename(layout_.staged_sidecar(id), layout_.sidecar(digest));
  if (named) return;
  log_.warn("the checksums of a blob were not kept", {{"digest", digest.text()}, {"error", named.error().message}});
  const auto removed = disk_.remove(layout_.staged_sidecar(id));
  if (!removed) log_.debug("they stay until the next start", {{"error", removed.error().message}});
}

Result<Receipt> Store::install_locked(DiskStaged& staged, const oci::Digest& digest, const ChunkSums& sums) {
  HANSA_CHECK(check_named(staged));
  const std::uint64_t unsynced = unsynced_names_;
  const MutexLock guard(lock_of(digest));
  const bool named_before = disk_.info(layout_.file(digest)).has_value();
  // Over whatever was there: it may be rotten. Until here the upload is as it was and may be tried again.
  const bool keep = mutant(Mutant::corrupt_file_kept) && named_before;
  HANSA_CHECK(keep ? disk_.remove(staged.path()) : disk_.rename(staged.path(), layout_.file(digest)));
  note_replaced_locked(digest);
  const std::uint64_t size = staged.size();
  auto file = staged.take_file();
  open_blobs_.drop(digest);
  // Without them the next open() hashes the file; those that lie there already are of the same bytes.
  if (has_sidecar(size)) name_sidecar(staged.id(), digest);
  auto synced = mutant(Mutant::no_directory_sync) ? Result<void>{} : disk_.sync_directory(layout_.directory(digest));
  if (!synced) {
    give_up_name_locked(digest, named_before);
    return std::move(synced).error().with_context("the blob's name could not be made durable");
  }
  auto blob = std::make_shared<OpenBlob>(digest, std::move(file), size, sums);
  // Else its first reader checks what the disk has kept; that also keeps sendfile from waiting for the disk on a loop.
  if (staged.is_cached()) blob->mark_verified(clock_.boot());
  open_blobs_.insert(std::move(blob));
  {
    const MutexLock inner(mutex_);
    undurable_.erase(digest);
    unreadable_.erase(digest);
  }
  note_synced(layout_.directory(digest), unsynced);
  believe(digest);
  return receipt_locked(digest);
}

// The directory's fsync failed: the name may go at the next power cut, so nobody may count on it.
void Store::give_up_name_locked(const oci::Digest& digest, bool named_before) {
  note_unsynced_name(digest);
  // A blob that had a durable name keeps one: whichever file a power cut leaves, its bytes are fsynced.
  if (named_before) return;
  const std::string to = layout_.quarantined(digest, unsynced_name + random_.hex(4));
  const auto moved = disk_.rename(layout_.file(digest), to);
  log_.error("the fsync of a directory failed; the new blob is given up",
             {{"digest", digest.text()}, {"path", moved ? to : layout_.file(digest)}});
  if (moved) return;
  const MutexLock guard(mutex_);
  undurable_.insert(digest);
}

Receipt Store::receipt_locked(const oci::Digest& digest) {
  const TickNumber tick = options_.current_tick();
  const MutexLock guard(mutex_);
  if (tick > pruned_at_) {
    // Only the last two ticks' receipts hold a sweep back.
    std::erase_if(receipts_, [tick](const auto& entry) { return entry.second + 2 < tick; });
    pruned_at_ = tick;
  }
  receipts_[digest] = tick;
  if (mutant(Mutant::sweep_by_wall_clock)) {
    receipts_[digest] = static_cast<TickNumber>(clock_.wall().time_since_epoch().count());
  }
  return Receipt{.node = options_.node, .disk = options_.disk, .tick = tick};
}

bool Store::quarantine_is_full() {
  if (options_.max_quarantined == 0) return false;
  const auto kept = disk_.list(layout_.quarantine());
  return kept && kept->size() >= options_.max_quarantined;
}

// Whether there was a file to move.
Result<bool> Store::quarantine_locked(const oci::Digest& digest) {
  open_blobs_.drop(digest);
  const std::string to = quarantine_is_full() ? "" : layout_.quarantined(digest, random_.hex(4));
  auto moved = to.empty() ? disk_.remove(layout_.file(digest)) : disk_.rename(layout_.file(digest), to);
  if (!moved && moved.error().code == ErrorCode::not_found) return false;
  // It stays, and is no copy that anybody may count on.
  if (!moved) {
    return make_error(ErrorCode::io, Subject::blob,
                      "the damaged blob " + digest.text() + " could not be put away: " + moved.error().message);
  }
  if (to.empty()) {
    log_.error("a damaged blob was deleted: the quarantine is full", {{"digest", digest.text()}});
  } else {
    log_.error("a damaged blob was moved to the quarantine", {{"digest", digest.text()}, {"path", to}});
  }
  // Without a blob its sums are only litter, and a name that comes back after a power cut is found damaged again.
  const auto removed = disk_.remove(layout_.sidecar(digest));
  const auto synced = disk_.sync_directory(layout_.directory(digest));
  if (!removed || !synced) {
    log_.warn("after a quarantine", {{"sums removed", removed.has_value()}, {"directory synced", synced.has_value()}});
  }
  return true;
}

}  // namespace hansa::blob::disk
