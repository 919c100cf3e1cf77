// Listing, sweeping and the trash. An error on one file or directory is logged and does not stop work on the others.
#include <algorithm>
#include <set>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "store/blob/disk/store_impl.h"

namespace hansa::blob::disk {
namespace {

constexpr std::size_t trash_piece = 200;  // Files unlinked per blocking call.

std::size_t unlink_trash(io::Disk& disk, Logger& log, const std::string& trash, std::span<const std::string> names) {
  std::size_t count = 0;
  for (const std::string& name : names) {
    const std::string path = trash + "/" + name;
    const auto removed = disk.remove(path);
    if (removed) ++count;
    if (!removed) log.warn("failed to delete file from trash", {{"path", path}, {"error", removed.error().message}});
  }
  return count;
}

}  // namespace

io::Task<Result<std::vector<StoredBlob>>> Store::list(std::optional<oci::Digest> after, std::size_t limit) {
  auto work = [this, &after, limit] { return list_now(after, limit); };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(work));
}

Result<std::vector<StoredBlob>> Store::list_now(const std::optional<oci::Digest>& after, std::size_t limit) {
  std::vector<StoredBlob> found;
  for (const auto algorithm : all_algorithms) {
    if (after && algorithm < after->algorithm()) continue;
    HANSA_TRY(const auto directories, disk_.list(paths_.algorithm_directory(algorithm)));
    const bool inside = after && after->algorithm() == algorithm;
    const std::string first = inside ? after->hex().substr(0, 2) : "";
    for (const auto& directory : directories) {
      if (!directory.directory || directory.name < first) continue;
      list_directory(algorithm, directory.name, after, found);
      if (found.size() >= limit) return found;
    }
  }
  return found;
}

// Removes sidecars that a crash or an error left without a blob. Nothing else would delete them.
void Store::remove_stray_sidecars(oci::Algorithm algorithm, const std::string& path,
                                  const std::vector<io::DirectoryEntry>& entries) {
  constexpr std::string_view suffix = ".crc";
  for (const auto& entry : entries) {
    if (!entry.name.ends_with(suffix)) continue;
    const std::string blob = entry.name.substr(0, entry.name.size() - suffix.size());
    if (std::ranges::binary_search(entries, blob, {}, &io::DirectoryEntry::name)) continue;
    const auto digest = oci::Digest::parse(std::string(oci::to_string(algorithm)) + ":" + blob);
    if (!digest) continue;
    const MutexLock guard(lock_of(*digest));
    if (disk_.info(path + "/" + blob)) continue;  // The blob was stored in the meantime.
    auto removed = disk_.remove(path + "/" + entry.name);
    if (!removed) log_.debug("failed to remove stray checksum file", {{"error", removed.error().message}});
  }
}

void Store::list_directory(oci::Algorithm algorithm, const std::string& directory,
                           const std::optional<oci::Digest>& after, std::vector<StoredBlob>& out) {
  const std::string path = paths_.algorithm_directory(algorithm) + "/" + directory;
  const auto entries = disk_.list(path);
  if (!entries) {
    log_.error("failed to list blob directory; skipping it", {{"path", path}, {"error", entries.error().message}});
    ++unlisted_;
    return;
  }
  remove_stray_sidecars(algorithm, path, *entries);
  for (const auto& entry : *entries) {
    auto digest = oci::Digest::parse(std::string(oci::to_string(algorithm)) + ":" + entry.name);
    // Sidecar names do not parse as digests.
    if (!digest || !entry.name.starts_with(directory) || (after && *digest <= *after)) continue;
    auto info = disk_.info(path + "/" + entry.name);
    if (info) out.push_back({.digest = *digest, .size = info->size});
    if (info || info.error().code == ErrorCode::not_found) continue;
    log_.error("failed to stat blob file", {{"path", path}, {"error", info.error().message}});
    ++unlisted_;
  }
}

io::Task<std::vector<oci::Digest>> Store::absent(std::vector<oci::Digest> digests) {
  const auto has_file = [this](const oci::Digest& digest) {
    // If stat fails for another reason, assume that the file exists.
    const auto info = disk_.info(paths_.file(digest));
    return info || info.error().code != ErrorCode::not_found;
  };
  auto work = [this, &digests, &has_file] {
    std::erase_if(digests, [&](const oci::Digest& digest) {
      if (has_file(digest)) return true;
      const MutexLock guard(lock_of(digest));
      if (has_file(digest)) return true;  // The blob was stored in the meantime.
      open_blobs_.drop(digest);
      return false;
    });
  };
  co_await io::blocking(io::Pool::maintenance, std::move(work));
  co_return digests;
}

io::Task<Result<std::size_t>> Store::sweep(std::vector<oci::Digest> digests,
                                           std::function<bool(const oci::Digest&)> is_unreferenced) {
  auto work = [this, &digests, &is_unreferenced] { return sweep_now(digests, is_unreferenced); };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(work));
}

// The directory is not synced, because a file that reappears after a crash is simply dropped again.
io::Task<Result<bool>> Store::drop(oci::Digest digest, std::function<bool()> may_drop) {
  auto work = [this, &digest, &may_drop]() -> Result<bool> {
    const MutexLock guard(lock_of(digest));
    open_blobs_.drop(digest);  // As in move_to_trash(), any stat() served from the cache must precede the check.
    if (!may_drop()) return false;
    for (const std::string& path : {paths_.sidecar(digest), paths_.file(digest)}) {
      const auto removed = disk_.remove(path);
      if (!removed && removed.error().code != ErrorCode::not_found) return removed.error();
    }
    note_replaced_locked(digest);
    return true;
  };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(work));
}

// Works in pieces and checks for cancellation, because unlinking millions of files can take an hour.
io::Task<Result<std::size_t>> Store::empty_trash() {
  const io::TaskContext& context = co_await io::current_context();
  auto list_old = [this] { return old_trash(); };
  HANSA_CO_TRY(const auto old, co_await io::blocking(io::Pool::maintenance, std::move(list_old)));
  std::size_t count = 0;
  for (std::size_t at = 0; at < old.size() && !context.cancelled(); at += trash_piece) {
    auto work = [this, piece = std::span(old).subspan(at, std::min(trash_piece, old.size() - at))] {
      return unlink_trash(disk_, log_, paths_.trash(), piece);
    };
    count += co_await io::blocking(io::Pool::maintenance, std::move(work));
  }
  co_return count;
}

Result<std::vector<std::string>> Store::old_trash() {
  const TickNumber now = options_.current_tick();
  HANSA_TRY(const auto entries, disk_.list(paths_.trash()));
  std::vector<std::string> old;
  for (const auto& entry : entries) {
    const auto tick = tick_of_trash(entry.name);
    if (tick && *tick + 1 < now) old.push_back(entry.name);
  }
  return old;
}

io::Task<Result<std::size_t>> Store::restore_trash() {
  auto work = [this] { return restore_trash_now(); };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(work));
}

Result<std::size_t> Store::restore_trash_now() {
  HANSA_TRY(const auto entries, disk_.list(paths_.trash()));
  std::set<std::string> directories;
  std::size_t count = 0;
  for (const auto& entry : entries) {
    const auto digest = digest_of_trash(entry.name);
    if (!digest) continue;
    HANSA_TRY(const bool moved, restore_one(entry.name, *digest));
    if (!moved) continue;
    ++count;
    directories.insert(paths_.directory(*digest));
  }
  for (const std::string& directory : directories) HANSA_RETURN_IF_ERROR(disk_.sync_directory(directory));
  if (count > 0) HANSA_RETURN_IF_ERROR(disk_.sync_directory(paths_.trash()));
  return count;
}

Result<bool> Store::restore_one(const std::string& name, const oci::Digest& digest) {
  const MutexLock guard(lock_of(digest));
  const auto existing = disk_.info(paths_.file(digest));
  if (existing) return false;
  if (existing.error().code != ErrorCode::not_found) return existing.error();
  const auto moved = disk_.rename(paths_.trash() + "/" + name, paths_.file(digest));
  if (!moved && moved.error().code == ErrorCode::not_found) return false;  // Deleted in the meantime.
  if (!moved) return moved.error();
  note_replaced_locked(digest);
  note_unsynced_name(digest);  // Not durable until the directory is next synced.
  receipt_locked(digest);
  return true;
}

// ---- sweeping ---------------------------------------------------------------------------------------------------

// One fsync per directory is enough, because a file that reappears after a crash is simply swept again.
Result<std::size_t> Store::sweep_now(const std::vector<oci::Digest>& digests,
                                     const std::function<bool(const oci::Digest&)>& is_unreferenced) {
  std::size_t count = 0;
  std::set<std::string> directories;
  for (const oci::Digest& digest : digests) {
    const auto moved = move_to_trash(digest, is_unreferenced);
    if (!moved) {
      log_.error("failed to move unreferenced blob to trash",
                 {{"digest", digest.text()}, {"error", moved.error().message}});
      continue;
    }
    if (!*moved) continue;
    ++count;
    directories.insert(paths_.directory(digest));
  }
  if (count > 0) HANSA_RETURN_IF_ERROR(disk_.sync_directory(paths_.trash()));
  for (const std::string& directory : directories) HANSA_RETURN_IF_ERROR(disk_.sync_directory(directory));
  return count;
}

Result<bool> Store::move_to_trash(const oci::Digest& digest,
                                  const std::function<bool(const oci::Digest&)>& is_unreferenced) {
  const MutexLock guard(lock_of(digest));
  const TickNumber tick = options_.current_tick();
  if (mutant(Mutant::sweep_by_wall_clock)) {  // With this mutant, receipts_ contains wall-clock times.
    const MutexLock inner(mutex_);
    const TickNumber written = receipts_.latest(digest, UINT64_MAX);
    const io::WallTime limit = clock_.wall() - std::chrono::seconds(1);
    if (written != 0 && io::WallTime(io::Duration(written)) > limit) return false;
  } else {
    const MutexLock inner(mutex_);
    // The tick goes backwards when the metadata is restored from a backup.
    started_at_ = std::min(started_at_, tick);
    if (started_at_ + 2 > tick) return false;
    // The clock is read again, because another blob of the same slot may just have got a receipt of the next tick.
    if (receipts_.latest(digest, std::max(tick, options_.current_tick())) + 2 > tick) return false;
  }
  // Drop the cache entry first, so that any stat() served from the cache precedes the reference check.
  open_blobs_.drop(digest);
  // This reads a view at `tick` or later, which includes every commit that an earlier receipt could have allowed (H1).
  if (!is_unreferenced(digest)) return false;
  const auto info = disk_.info(paths_.file(digest));
  if (!info && info.error().code == ErrorCode::not_found) return false;
  // Remove the sidecar first. A blob without one is hashed when opened, whereas a sidecar without a blob is garbage.
  const auto removed = disk_.remove(paths_.sidecar(digest));
  if (!removed && removed.error().code != ErrorCode::not_found) return removed.error();
  HANSA_RETURN_IF_ERROR(disk_.rename(paths_.file(digest), paths_.trashed(digest, tick)));
  return true;
}

}  // namespace hansa::blob::disk
