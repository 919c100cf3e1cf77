// What becomes of bytes that are damaged, that the disk gives errors for, or whose checksums are gone. Whole files are
// hashed in pieces and without their digest's lock: it takes long.
#include "blob/disk/store_impl.h"

namespace hansa::blob::disk {
namespace {

constexpr std::size_t max_unreadable = 100'000;  // blobs that are remembered; of a disk that fails altogether

}  // namespace

Error unreadable(const oci::Digest& digest, const Error& error) {
  return make_error(error.code, Subject::blob,
                    "the disk does not give the bytes of " + digest.text() + ": " + error.message);
}

// ---- scrub ------------------------------------------------------------------------------------------------------

io::Task<Result<void>> Store::scrub(oci::Digest digest) {
  return scrub_on(io::Pool::upkeep, std::move(digest));
}

struct Store::Scrubbing {
  Scrubbing(Store& by, oci::Digest of) : store(by), digest(std::move(of)), hasher(digest.algorithm()) {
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
  bool replaced = false;  // another file has the name since; with the store's mutex held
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

// Whether that was all.
Result<bool> Store::scrub_step(Scrubbing& now) {
  if (now.file == nullptr) {
    auto opened = disk_.open(layout_.file(now.digest), io::OpenMode::read);
    // Swept meanwhile: nothing to check.
    if (!opened && opened.error().code == ErrorCode::not_found) return true;
    if (!opened) return unreadable(now.digest, opened.error());
    now.file = *std::move(opened);
    const auto length = now.file->size();
    if (!length) return unreadable(now.digest, length.error());
    now.length = *length;
  }
  const auto read = read_piece(*now.file, now.at, now.length, [&now](ConstBytes data) {
    now.hasher.update(data);
    now.summer.update(data);
  });
  if (!read) return unreadable(now.digest, read.error());
  if (!*read) return false;
  HANSA_CHECK(take_hashed(now));
  return true;
}

Result<void> Store::take_hashed(Scrubbing& now) {
  const Hashed hashed{.sound = now.hasher.digest() == now.digest, .size = now.at, .sums = now.summer.sums()};
  bool moved = false;
  {
    const MutexLock guard(lock_of(now.digest));
    const bool replaced = [&] {
      const MutexLock inner(mutex_);
      if (hashed.sound) unreadable_.erase(now.digest);
      return now.replaced;
    }();
    // What has the name by now was pushed or put back meanwhile, or there is nothing any more.
    if (replaced || !disk_.info(layout_.file(now.digest))) return {};
    if (hashed.sound) {
      believe(now.digest);
      const auto mended = mend_sidecar_locked(now.digest, hashed);
      if (!mended) {
        log_.warn("cannot write the checksums of a blob",
                  {{"digest", now.digest.text()}, {"error", mended.error().message}});
      }
      return {};
    }
    HANSA_TRY(moved, quarantine_locked(now.digest));
  }
  if (!moved) return {};
  if (options_.on_corrupt) options_.on_corrupt(now.digest);
  return make_error(ErrorCode::corrupt, Subject::blob,
                    "the stored bytes of " + now.digest.text() + " are damaged; push the blob again to heal it");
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
  hashed.sound = hasher.digest() == digest;
  hashed.sums = summer.sums();
  return hashed;
}

// The bytes are sound, so sums that differ are not.
Result<void> Store::mend_sidecar_locked(const oci::Digest& digest, const Hashed& hashed) {
  if (!has_sidecar(hashed.size) || read_sidecar(digest, hashed.size) == hashed.sums) return {};
  log_.warn("the checksums of a blob were missing or damaged and are made anew", {{"digest", digest.text()}});
  open_blobs_.drop(digest);
  return write_sidecar(layout_.sidecar(digest), digest, hashed.size, hashed.sums);
}

// ---- what readers meet ------------------------------------------------------------------------------------------

// The file is hashed whole, once for all who ask meanwhile.
io::Task<Result<void>> Store::examine(oci::Digest digest) {
  io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled()) {
    const bool first = [&] {
      const MutexLock guard(mutex_);
      return examined_.try_emplace(digest).second;
    }();
    if (first) {
      auto outcome = co_await scrub_on(io::Pool::disk, digest);
      const auto waiting = [&] {
        const MutexLock guard(mutex_);
        return std::move(examined_.extract(digest).mapped());
      }();
      for (const auto& one : waiting) one.complete(outcome);
      co_return outcome;
    }
    const Result<void> ended = make_error(ErrorCode::cancelled, "cancelled while another request hashed a blob");
    auto wait = io::wait_for<Result<void>>([&](io::Completion<Result<void>> completion) -> io::Work {
      const MutexLock guard(mutex_);
      const auto under_way = examined_.find(digest);
      if (under_way == examined_.end()) completion.complete(ended);
      if (under_way != examined_.end()) under_way->second.push_back(completion);
      return [completion, ended] { completion.complete(ended); };
    });
    auto outcome = co_await wait;
    // The other's client may have left before the end: then somebody else begins.
    if (outcome || outcome.error().code != ErrorCode::cancelled) co_return outcome;
  }
  co_return make_error(ErrorCode::cancelled, "cancelled while a blob was hashed");
}

// The reader's own file may have been replaced since it was opened.
bool Store::is_still_unreadable(const oci::Digest& digest, Part part) {
  const auto file = disk_.open(layout_.file(digest), io::OpenMode::read);
  if (!file) return false;
  // Whole chunks, as they were checked.
  const std::uint64_t from = part.offset / chunk_size * chunk_size;
  const std::uint64_t end = (part.offset + part.length + chunk_size - 1) / chunk_size * chunk_size;
  const auto read = read_part(**file, from, end, [](ConstBytes) {});
  return !read && read.error().code == ErrorCode::io;
}

io::Task<void> Store::look_into(oci::Digest digest, ErrorCode error, Part part) {
  if (error == ErrorCode::io) {
    auto look = [this, &digest, part] { return is_still_unreadable(digest, part); };
    if (co_await io::blocking(io::Pool::disk, std::move(look))) note_unreadable(digest);
  }
  if (error != ErrorCode::corrupt) co_return;
  // What is known of its chunks may be wrong itself.
  open_blobs_.drop(digest);
  const auto examined = co_await examine(digest);
  if (examined || examined.error().code == ErrorCode::corrupt || examined.error().code == ErrorCode::cancelled) {
    co_return;
  }
  log_.error("a damaged blob could not be put away", {{"digest", digest.text()}, {"error", examined.error().message}});
}

// A read that failed is no damage: the file may be sound, so it stays and is read again for whoever asks. But it is no
// copy that anybody may count on.
void Store::note_unreadable(const oci::Digest& digest) {
  {
    const MutexLock guard(mutex_);
    if (unreadable_.size() >= max_unreadable || !unreadable_.insert(digest).second) return;
  }
  log_.error("the disk gives errors for a blob; push it again to heal it", {{"digest", digest.text()}});
  if (options_.on_corrupt) options_.on_corrupt(digest);
}

bool Store::is_unreadable(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  return unreadable_.contains(digest);
}

}  // namespace hansa::blob::disk
