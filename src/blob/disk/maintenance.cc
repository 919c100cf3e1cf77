// What upkeep does with the store: lists, sweeps, the trash. What is wrong with one file or directory is logged and does
// not keep the others from it.
#include <algorithm>
#include <set>

#include "base/mutant.h"
#include "blob/disk/store_impl.h"
#include "io/wait.h"

namespace hansa::blob::disk {
namespace {

constexpr std::size_t trash_piece = 200;  // files that are unlinked in one go

}  // namespace

io::Task<Result<std::vector<StoredBlob>>> Store::list(std::optional<oci::Digest> after, std::size_t limit) {
  auto work = [this, &after, limit] { return list_now(after, limit); };
  co_return co_await io::blocking(io::Pool::upkeep, std::move(work));
}

Result<std::vector<StoredBlob>> Store::list_now(const std::optional<oci::Digest>& after, std::size_t limit) {
  std::vector<StoredBlob> found;
  for (const auto algorithm : all_algorithms) {
    if (after && algorithm < after->algorithm()) continue;
    HANSA_TRY(const auto directories, disk_.list(layout_.algorithm_directory(algorithm)));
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

// Checksums whose blob is gone (a crash or an error came between the two) are of no use and would stay for ever.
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
    if (disk_.info(path + "/" + blob)) continue;  // it came meanwhile
    auto removed = disk_.remove(path + "/" + entry.name);
    if (!removed) log_.debug("a stray checksum file stays", {{"error", removed.error().message}});
  }
}

void Store::list_directory(oci::Algorithm algorithm, const std::string& directory, const std::optional<oci::Digest>& after,
                        std::vector<StoredBlob>& out) {
  const std::string path = layout_.algorithm_directory(algorithm) + "/" + directory;
  const auto entries = disk_.list(path);
  if (!entries) {
    log_.error("a directory of blobs cannot be read; nothing in it is collected",
               {{"path", path}, {"error", entries.error().message}});
    ++unlisted_;
    return;
  }
  remove_stray_sidecars(algorithm, path, *entries);
  for (const auto& entry : *entries) {
    auto digest = oci::Digest::parse(std::string(oci::to_string(algorithm)) + ":" + entry.name);
    if (!digest || !entry.name.starts_with(directory) || (after && *digest <= *after)) continue;  // sidecars do not parse
    auto info = disk_.info(path + "/" + entry.name);
    if (info) out.push_back({.digest = *digest, .size = info->size});
    if (info || info.error().code == ErrorCode::not_found) continue;
    log_.error("nothing can be learned of a blob's file", {{"path", path}, {"error", info.error().message}});
    ++unlisted_;
  }
}

io::Task<std::vector<oci::Digest>> Store::absent(std::vector<oci::Digest> digests) {
  const auto has_file = [this](const oci::Digest& digest) {
    // A file that the disk tells nothing of is there.
    const auto info = disk_.info(layout_.file(digest));
    return info || info.error().code != ErrorCode::not_found;
  };
  auto work = [this, &digests, &has_file] {
    std::erase_if(digests, [&](const oci::Digest& digest) {
      if (has_file(digest)) return true;
      const MutexLock guard(lock_of(digest));
      if (has_file(digest)) return true;  // it came meanwhile
      open_blobs_.drop(digest);
      return false;
    });
  };
  co_await io::blocking(io::Pool::upkeep, std::move(work));
  co_return digests;
}

io::Task<Result<std::size_t>> Store::sweep(std::vector<oci::Digest> digests,
                                           std::function<bool(const oci::Digest&)> unnamed) {
  auto work = [this, &digests, &unnamed] { return sweep_now(digests, unnamed); };
  co_return co_await io::blocking(io::Pool::upkeep, std::move(work));
}

// Millions of files take a disk an hour, and whoever stops the node does not wait for it.
io::Task<Result<std::size_t>> Store::empty_trash() {
  const io::TaskContext& context = co_await io::current_context();
  auto look = [this] { return old_trash(); };
  HANSA_CO_TRY(const auto old, co_await io::blocking(io::Pool::upkeep, std::move(look)));
  std::size_t count = 0;
  for (std::size_t at = 0; at < old.size() && !context.cancelled(); at += trash_piece) {
    auto work = [this, piece = std::span(old).subspan(at, std::min(trash_piece, old.size() - at))] {
      return unlink_trash(piece);
    };
    count += co_await io::blocking(io::Pool::upkeep, std::move(work));
  }
  co_return count;
}

Result<std::vector<std::string>> Store::old_trash() {
  const TickNumber now = options_.current_tick();
  HANSA_TRY(const auto entries, disk_.list(layout_.trash()));
  std::vector<std::string> old;
  for (const auto& entry : entries) {
    const auto tick = tick_of_trash(entry.name);
    if (tick && *tick + 1 < now) old.push_back(entry.name);
  }
  return old;
}

std::size_t Store::unlink_trash(std::span<const std::string> names) {
  std::size_t count = 0;
  for (const std::string& name : names) {
    const auto removed = disk_.remove(layout_.trash() + "/" + name);
    if (removed) ++count;
    if (!removed) log_.warn("a file stays in the trash", {{"file", name}, {"error", removed.error().message}});
  }
  return count;
}

io::Task<Result<std::size_t>> Store::restore_trash() {
  auto work = [this] { return restore_trash_now(); };
  co_return co_await io::blocking(io::Pool::upkeep, std::move(work));
}

Result<std::size_t> Store::restore_trash_now() {
  HANSA_TRY(const auto entries, disk_.list(layout_.trash()));
  std::set<std::string> directories;
  std::size_t count = 0;
  for (const auto& entry : entries) {
    const auto digest = digest_of_trash(entry.name);
    if (!digest) continue;
    HANSA_TRY(const bool moved, restore_one(entry.name, *digest));
    if (!moved) continue;
    ++count;
    directories.insert(layout_.directory(*digest));
  }
  for (const std::string& directory : directories) HANSA_CHECK(disk_.sync_directory(directory));
  if (count > 0) HANSA_CHECK(disk_.sync_directory(layout_.trash()));
  return count;
}

Result<bool> Store::restore_one(const std::string& name, const oci::Digest& digest) {
  const MutexLock guard(lock_of(digest));
  const auto there = disk_.info(layout_.file(digest));
  if (there) return false;
  if (there.error().code != ErrorCode::not_found) return there.error();
  const auto moved = disk_.rename(layout_.trash() + "/" + name, layout_.file(digest));
  if (!moved && moved.error().code == ErrorCode::not_found) return false;  // unlinked meanwhile
  if (!moved) return moved.error();
  note_replaced_locked(digest);
  note_unsynced_name(digest);  // until restore_trash_now() has synced the directory, or whoever needs it before
  receipt_locked(digest);
  return true;
}

// ---- sweeping ---------------------------------------------------------------------------------------------------

// A file that a crash brings back to its place is swept again; so one sync for all is enough.
Result<std::size_t> Store::sweep_now(const std::vector<oci::Digest>& digests,
                                     const std::function<bool(const oci::Digest&)>& unnamed) {
  std::size_t count = 0;
  std::set<std::string> directories;
  for (const oci::Digest& digest : digests) {
    const auto moved = move_to_trash(digest, unnamed);
    if (!moved) {
      log_.error("a blob that nothing names cannot be moved to the trash",
                 {{"digest", digest.text()}, {"error", moved.error().message}});
      continue;
    }
    if (!*moved) continue;
    ++count;
    directories.insert(layout_.directory(digest));
  }
  if (count > 0) HANSA_CHECK(disk_.sync_directory(layout_.trash()));
  for (const std::string& directory : directories) HANSA_CHECK(disk_.sync_directory(directory));
  return count;
}

Result<bool> Store::move_to_trash(const oci::Digest& digest, const std::function<bool(const oci::Digest&)>& unnamed) {
  const MutexLock guard(lock_of(digest));
  const TickNumber tick = options_.current_tick();
  if (mutant(Mutant::sweep_by_wall_clock)) {  // receipts_ holds wall-clock times
    const MutexLock inner(mutex_);
    const auto written = receipts_.find(digest);
    const io::WallTime limit = clock_.wall() - std::chrono::seconds(1);
    if (written != receipts_.end() && io::WallTime(io::Duration(written->second)) > limit) return false;
  } else {
    const MutexLock inner(mutex_);
    // After a restore of the metadata: ticks that were lost come again.
    started_at_ = std::min(started_at_, tick);
    if (started_at_ + 2 > tick) return false;
    const auto receipt = receipts_.find(digest);
    if (receipt != receipts_.end()) receipt->second = std::min(receipt->second, tick);
    if (receipt != receipts_.end() && receipt->second + 2 > tick) return false;
  }
  // Before the look at what is named: whoever then learns from the cache that the blob is here did so before it too.
  open_blobs_.drop(digest);
  // Looks at a view that stands at `tick` or later, so that it shows every commit that a receipt could have led to
  // (H1).
  if (!unnamed(digest)) return false;
  const auto info = disk_.info(layout_.file(digest));
  if (!info && info.error().code == ErrorCode::not_found) return false;
  // The sums first: a blob without them is hashed when it is opened, sums without a blob would be litter.
  const auto removed = disk_.remove(layout_.sidecar(digest));
  if (!removed && removed.error().code != ErrorCode::not_found) return removed.error();
  HANSA_CHECK(disk_.rename(layout_.file(digest), layout_.trashed(digest, tick)));
  return true;
}

}  // namespace hansa::blob::disk
