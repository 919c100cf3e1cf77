// Handling of corrupt blobs, read errors and missing checksums. Hashing a whole file is slow, so it is done in pieces
// and without the digest's lock.
#include "store/blob/disk/store_impl.h"

#include "base/io/late_cancellation.h"

namespace hansa::blob::disk {
namespace {

// Reads the range from the current file, because the reader's file may have been replaced since it was opened.
bool is_still_unreadable(io::Disk& disk, const std::string& path, Store::Part part) {
  const auto file = disk.open(path, io::OpenMode::read);
  if (!file) return false;
  // Round to whole chunks, as verification does.
  const std::uint64_t from = part.offset / chunk_size * chunk_size;
  const std::uint64_t end = (part.offset + part.length + chunk_size - 1) / chunk_size * chunk_size;
  const auto read = read_part(**file, from, end, [](ConstBytes) {});
  return !read && read.error().code == ErrorCode::io;
}

}  // namespace

Error unreadable(const oci::Digest& digest, const Error& error) {
  return make_error(error.code, Subject::blob, "cannot read blob " + digest.text() + ": " + error.message);
}

// ---- scrub ------------------------------------------------------------------------------------------------------

io::Task<Result<void>> Store::scrub(oci::Digest digest) {
  return scrub_on(io::Pool::maintenance, std::move(digest));
}

struct Store::Scrubbing {
  Scrubbing(Store& owner, oci::Digest blob) : store(owner), digest(std::move(blob)), hasher(digest.algorithm()) {
    const MutexLock guard(store.mutex_);
    store.scrubbing_.insert(this);
  }
  ~Scrubbing() {
    const MutexLock guard(store.mutex_);
    store.scrubbing_.erase(this);
  }
  Scrubbing(const Scrubbing&) = delete;
  Scrubbing& operator=(const Scrubbing&) = delete;

  Store& store;
  const oci::Digest digest;
  std::unique_ptr<io::File> file;
  oci::Hasher hasher;
  ChunkSummer summer;
  std::uint64_t length = 0;
  std::uint64_t at = 0;
  bool replaced = false;  // True if the file was replaced during the scrub. Guarded by the store's mutex_.
};

io::Task<Result<void>> Store::scrub_on(io::Pool pool, oci::Digest digest) {
  Scrubbing scrubbing(*this, digest);
  auto step = [this, &scrubbing] { return scrub_step(scrubbing); };
  auto done = co_await until_done(pool, std::move(step));
  if (done || done.error().code != ErrorCode::io || done.error().subject != Subject::blob) co_return done;
  const bool replaced = [&] {
    const MutexLock guard(mutex_);
    return scrubbing.replaced;
  }();
  if (!replaced) note_unreadable(digest);
  co_return done;
}

// Hashes the next piece. Returns true when the scrub is complete.
Result<bool> Store::scrub_step(Scrubbing& state) {
  if (state.file == nullptr) {
    auto opened = disk_.open(paths_.file(state.digest), io::OpenMode::read);
    // The blob was swept in the meantime.
    if (!opened && opened.error().code == ErrorCode::not_found) return true;
    if (!opened) return unreadable(state.digest, opened.error());
    state.file = *std::move(opened);
    const auto length = state.file->size();
    if (!length) return unreadable(state.digest, length.error());
    state.length = *length;
  }
  const auto read = read_piece(*state.file, state.at, state.length, [&state](ConstBytes data) {
    state.hasher.update(data);
    state.summer.update(data);
  });
  if (!read) return unreadable(state.digest, read.error());
  if (!*read) return false;
  HANSA_RETURN_IF_ERROR(finish_scrub(state));
  return true;
}

Result<void> Store::finish_scrub(Scrubbing& state) {
  const Hashed hashed{.valid = state.hasher.digest() == state.digest, .size = state.at, .sums = state.summer.sums()};
  bool moved = false;
  {
    const MutexLock guard(lock_of(state.digest));
    const bool replaced = [&] {
      const MutexLock inner(mutex_);
      if (hashed.valid) unreadable_.erase(state.digest);
      return state.replaced;
    }();
    // The result is obsolete if the file was pushed again, restored or removed in the meantime.
    if (replaced || !disk_.info(paths_.file(state.digest))) return {};
    if (hashed.valid) {
      mark_trusted(state.digest);
      const auto repaired = repair_sidecar_locked(state.digest, hashed);
      if (!repaired) {
        log_.warn("failed to write blob checksums",
                  {{"digest", state.digest.text()}, {"error", repaired.error().message}});
      }
      return {};
    }
    HANSA_TRY(moved, quarantine_locked(state.digest));
  }
  if (!moved) return {};
  if (options_.on_corrupt) options_.on_corrupt(state.digest);
  return make_error(ErrorCode::corrupt, Subject::blob,
                    "the stored bytes of " + state.digest.text() + " are damaged; push the blob again to repair it");
}

// REQUIRES: the digest's lock is held.
void Store::note_replaced_locked(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  for (Scrubbing* one : scrubbing_) one->replaced = one->replaced || one->digest == digest;
}

Result<Store::Hashed> Store::hash_file(io::File& file, const oci::Digest& digest) {
  Hashed hashed;
  HANSA_TRY(const auto length, file.size());
  oci::Hasher hasher(digest.algorithm());
  ChunkSummer summer;
  const auto read = read_all(file, length, [&](ConstBytes data) {
    hasher.update(data);
    summer.update(data);
    hashed.size += data.size();
  });
  if (!read) return unreadable(digest, read.error());
  hashed.valid = hasher.digest() == digest;
  hashed.sums = summer.sums();
  return hashed;
}

// The content matches its digest, so stored checksums that differ are wrong.
Result<void> Store::repair_sidecar_locked(const oci::Digest& digest, const Hashed& hashed) {
  if (!has_sidecar(hashed.size) || read_sidecar(digest, hashed.size) == hashed.sums) return {};
  log_.warn("rebuilding missing or damaged blob checksums", {{"digest", digest.text()}});
  open_blobs_.drop(digest);
  return write_sidecar(paths_.sidecar(digest), digest, hashed.size, hashed.sums);
}

// ---- errors found by readers ------------------------------------------------------------------------------------

// Hashes the whole file. Concurrent callers share one pass, which continues if their clients leave.
io::Task<Result<void>> Store::hash_shared(oci::Digest digest) {
  return hashes_.run(digest, [this, digest] {
    return io::with_late_cancellation(io::max_unattended_work, scrub_on(io::Pool::disk, digest));
  });
}

io::Task<void> Store::handle_read_error(oci::Digest digest, ErrorCode error, Part part) {
  if (error == ErrorCode::io) {
    auto check = [this, &digest, part] { return is_still_unreadable(disk_, paths_.file(digest), part); };
    if (co_await io::blocking(io::Pool::disk, std::move(check))) note_unreadable(digest);
  }
  if (error != ErrorCode::corrupt) co_return;
  // The cached checksums may themselves be wrong.
  open_blobs_.drop(digest);
  const auto hashed_result = co_await hash_shared(digest);
  if (hashed_result || hashed_result.error().code == ErrorCode::corrupt ||
      hashed_result.error().code == ErrorCode::cancelled) {
    co_return;
  }
  log_.error("failed to quarantine corrupt blob",
             {{"digest", digest.text()}, {"error", hashed_result.error().message}});
}

// Closes an open blob whose file has changed its size. One whose file is gone no longer counts as a replica, but stays
// open, because pulls and peers can still read it.
void Store::check_open_file(const oci::Digest& digest) {
  const auto is_unchanged = [&](const Result<io::FileInfo>& file) {
    const auto known = open_blobs_.find(digest);
    return !known || (file ? file->size == known->size() : file.error().code != ErrorCode::not_found);
  };
  if (is_unchanged(disk_.info(paths_.file(digest)))) return;
  {
    const MutexLock guard(lock_of(digest));  // An install or a sweep may have been half done.
    const auto file = disk_.info(paths_.file(digest));
    if (is_unchanged(file)) return;
    if (file) open_blobs_.drop(digest);
    if (file || !unreadable_.add(digest)) return;
  }
  log_.error("found that the file of a blob was removed; push it again to repair it", {{"digest", digest.text()}});
  if (options_.on_corrupt) options_.on_corrupt(digest);
}

// A read error does not prove corruption, so the file stays and later reads try it again. However, it no longer counts
// as a replica.
void Store::note_unreadable(const oci::Digest& digest) {
  if (!unreadable_.add(digest)) return;
  log_.error("failed to read blob from disk; push it again to repair it", {{"digest", digest.text()}});
  if (options_.on_corrupt) options_.on_corrupt(digest);
}

}  // namespace hansa::blob::disk
