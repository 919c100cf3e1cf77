#include "store/blob/disk/disk_store.h"

#include "base/io/wait.h"
#include "base/memory_limit.h"
#include "store/blob/copy_checks.h"
#include "store/blob/disk/store_impl.h"

namespace hansa::blob::disk {
namespace {

constexpr std::string_view put_prefix = "put_";  // Prefix of the staging files of put(), which are not upload sessions.

constexpr std::size_t max_trusted = 1'000'000;  // Blobs beyond this limit are hashed for every receipt.

Error no_blob(const oci::Digest& digest) {
  return make_error(ErrorCode::not_found, Subject::blob, "blob " + digest.text() + " is not stored on this node");
}

Error invalid_staging_id(const std::string& id) {
  return make_error(ErrorCode::invalid, Subject::upload, "invalid upload id: " + id);
}

Result<void> check_digest(const oci::Digest& actual, const oci::Digest& expected) {
  if (actual == expected) return {};
  return make_error(ErrorCode::invalid, Subject::digest,
                    "the uploaded bytes have the digest " + actual.text() + ", not " + expected.text());
}

class Reader final : public TrustingReader {
 public:
  Reader(Store& store, std::shared_ptr<OpenBlob> blob) : store_(store), blob_(std::move(blob)) {}
  std::uint64_t size() const override { return blob_->size(); }
  bool is_verified(std::uint64_t offset, std::uint64_t length) const override {
    return store_.is_verified(*blob_, offset, length);
  }
  io::Task<Result<void>> verify(std::uint64_t offset, std::uint64_t length) override {
    if (is_verified(offset, length)) co_return {};
    auto work = [this, offset, length] { return store_.verify_now(*blob_, offset, length); };
    auto valid = co_await io::blocking(io::Pool::disk, std::move(work));
    if (!valid)
      co_await store_.handle_read_error(blob_->digest(), valid.error().code, {.offset = offset, .length = length});
    co_return valid;
  }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    auto work = [this, offset, out] { return store_.read_now(*blob_, offset, out); };
    auto got = co_await io::blocking(io::Pool::disk, std::move(work));
    if (!got)
      co_await store_.handle_read_error(blob_->digest(), got.error().code, {.offset = offset, .length = out.size()});
    co_return got;
  }
  int descriptor() const override { return blob_->file().descriptor(); }
  void forget_verification() override { blob_->forget_verification(); }

 private:
  Store& store_;
  std::shared_ptr<OpenBlob> blob_;
};

}  // namespace

Result<std::unique_ptr<DiskBlobStore>> DiskBlobStore::open(io::Disk& disk, io::Clock& clock, io::Random& random,
                                                           Logger& log, DiskStoreOptions options) {
  HANSA_ASSERT(options.current_tick != nullptr, "DiskStoreOptions::current_tick is required");
  auto store = std::make_unique<Store>(disk, clock, random, log, std::move(options));
  HANSA_RETURN_IF_ERROR(store->prepare());
  return std::unique_ptr<DiskBlobStore>(std::move(store));
}

Result<void> Store::prepare() {
  for (const auto algorithm : all_algorithms)
    HANSA_RETURN_IF_ERROR(disk_.make_directories(paths_.algorithm_directory(algorithm)));
  for (const auto& directory : {paths_.staging(), paths_.trash(), paths_.quarantine()}) {
    HANSA_RETURN_IF_ERROR(disk_.make_directories(directory));
  }
  // A killed process may have created these directories without syncing them.
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(options_.root));
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(paths_.blobs()));
  for (const auto algorithm : all_algorithms) HANSA_RETURN_IF_ERROR(find_directories(algorithm));
  HANSA_TRY(const auto entries, disk_.list(paths_.staging()));
  for (const auto& entry : entries) {
    // Remove sidecars and put() files left by a crash. Keep upload sessions and unknown entries: in a root directory
    // taken over from zot, staging/ may contain repositories.
    const bool leftover = entry.name.starts_with(put_prefix) || entry.name.ends_with(".crc");
    if (leftover && !entry.directory) HANSA_RETURN_IF_ERROR(disk_.remove(paths_.staged(entry.name)));
  }
  return {};
}

// ---- reading ----------------------------------------------------------------------------------------------------

io::Task<Result<BlobInfo>> Store::stat(oci::Digest digest) {
  const std::string directory = paths_.directory(digest);
  bool durable = false;  // True if the directory's entries are known to be durable.
  {
    const MutexLock guard(mutex_);
    if (unreadable_.contains(digest) || undurable_.contains(digest)) co_return no_blob(digest);
    durable = synced_directories_.contains(directory);
  }
  if (auto known = durable ? open_blobs_.find(digest) : nullptr) co_return BlobInfo{.size = known->size()};
  auto work = [this, digest]() -> Result<BlobInfo> {
    auto info = disk_.info(paths_.file(digest));
    if (info) {
      // Wait for a concurrent install, whose rename may not be durable yet, or a sweep that checked the references
      // before the caller did. A miss does not need the lock.
      const MutexLock guard(lock_of(digest));
      info = disk_.info(paths_.file(digest));
    }
    if (!info && info.error().code == ErrorCode::not_found) return no_blob(digest);
    if (!info) return info.error();
    // A killed process may not have synced the directory, and the caller may report this replica to the cluster.
    HANSA_RETURN_IF_ERROR(sync_directory(digest));
    return BlobInfo{.size = info->size};
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<Result<BlobInfo>> Store::examine(oci::Digest digest, std::uint64_t expected_size) {
  if (open_blobs_.find(digest)) {
    auto check = [this, &digest] { check_open_file(digest); };
    co_await io::blocking(io::Pool::disk, std::move(check));
  }
  HANSA_CO_TRY(const BlobInfo info, co_await stat(digest));
  if (info.size == expected_size) co_return info;
  // open() hashes a file that has no checksums for its size.
  const auto opened = co_await open(digest);
  if (opened) co_return BlobInfo{.size = (*opened)->size()};
  co_return opened.error().code == ErrorCode::corrupt ? no_blob(digest) : opened.error();
}

io::Task<Result<std::shared_ptr<BlobReader>>> Store::open(oci::Digest digest) {
  auto blob = open_blobs_.find(digest);
  if (!blob) {
    auto work = [this, digest] { return open_now(digest, MissingSums::hash_small); };
    HANSA_CO_TRY(blob, co_await io::blocking(io::Pool::disk, std::move(work)));
  }
  if (!blob) {
    HANSA_CO_RETURN_IF_ERROR(co_await hash_shared(digest));
    // If the checksums could not be written, this hashes the blob again, on every open.
    auto work = [this, digest] { return open_now(digest, MissingSums::hash); };
    HANSA_CO_TRY(blob, co_await io::blocking(io::Pool::disk, std::move(work)));
  }
  co_return std::shared_ptr<BlobReader>(std::make_shared<Reader>(*this, std::move(blob)));
}

Result<std::shared_ptr<OpenBlob>> Store::open_now(const oci::Digest& digest, MissingSums missing_sums) {
  auto opened = [&] {
    const MutexLock guard(lock_of(digest));
    return open_locked(digest, missing_sums);
  }();
  if (opened) return opened;
  const Error& error = opened.error();
  if (error.code == ErrorCode::corrupt && options_.on_corrupt) options_.on_corrupt(digest);
  if (error.code == ErrorCode::io && error.subject == Subject::blob) note_unreadable(digest);
  return opened;
}

Result<std::shared_ptr<OpenBlob>> Store::open_locked(const oci::Digest& digest, MissingSums missing_sums) {
  if (auto known = open_blobs_.find(digest)) return known;  // Another thread opened it first.
  auto file = disk_.open(paths_.file(digest), io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) return no_blob(digest);
  if (!file) return unreadable(digest, file.error());
  const auto size = (*file)->size();
  if (!size) return unreadable(digest, size.error());
  auto sums = has_sidecar(*size) ? read_sidecar(digest, *size) : std::nullopt;
  if (!sums && missing_sums == MissingSums::hash_small && *size > max_piece) return std::shared_ptr<OpenBlob>();
  if (!sums) return rebuild_locked(digest, std::move(*file));
  auto blob = std::make_shared<OpenBlob>(digest, std::move(*file), *size, std::move(*sums));
  open_blobs_.insert(blob);
  return blob;
}

std::optional<ChunkSums> Store::read_sidecar(const oci::Digest& digest, std::uint64_t size) {
  const auto file = disk_.open(paths_.sidecar(digest), io::OpenMode::read);
  if (!file) return std::nullopt;
  // Read one extra byte to detect a file that is too long.
  std::vector<std::byte> bytes(sidecar_size(size) + 1);
  const auto got = (*file)->read(0, bytes);
  if (!got) return std::nullopt;
  return decode_sidecar(Bytes(bytes).first(*got), digest, size);
}

// Without a valid sidecar, the content is trusted only after the whole file has been hashed.
Result<std::shared_ptr<OpenBlob>> Store::rebuild_locked(const oci::Digest& digest, std::unique_ptr<io::File> file) {
  HANSA_TRY(const auto hashed, hash_file(*file, digest));
  if (!hashed.valid) {
    HANSA_TRY(const bool moved, quarantine_locked(digest));
    return make_error(ErrorCode::corrupt, Subject::blob,
                      "the stored bytes of " + digest.text() + " are damaged" + (moved ? " and were quarantined" : "") +
                          "; push the blob again to repair it");
  }
  if (auto written = write_sidecar(paths_.sidecar(digest), digest, hashed.size, hashed.sums); !written) {
    log_.warn("failed to write blob checksums", {{"digest", digest.text()}, {"error", written.error().message}});
  }
  unreadable_.erase(digest);
  auto blob = std::make_shared<OpenBlob>(digest, std::move(file), hashed.size, hashed.sums);
  blob->mark_verified(clock_.boot());
  open_blobs_.insert(blob);
  return blob;
}

Result<void> Store::verify_now(OpenBlob& blob, std::uint64_t offset, std::uint64_t length) {
  return blob.verify(offset, length, clock_.boot(), options_.verify_every);
}

Result<std::size_t> Store::read_now(OpenBlob& blob, std::uint64_t offset, Bytes out) {
  return blob.read(offset, out, clock_.boot(), options_.verify_every);
}

// ---- staging ----------------------------------------------------------------------------------------------------

io::Task<Result<std::shared_ptr<StagedBlob>>> Store::create_staged(std::string id, oci::Algorithm algorithm) {
  auto work = [this, &id, algorithm]() -> Result<std::shared_ptr<StagedBlob>> {
    if (!is_staging_id(id)) return invalid_staging_id(id);
    HANSA_TRY(auto file, disk_.open(paths_.staged(id), io::OpenMode::create_new));
    return std::make_shared<DiskStaged>(id, paths_.staged(id), std::move(file), algorithm, space_, background_);
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<Result<std::shared_ptr<StagedBlob>>> Store::reserve_staged(std::string id, oci::Algorithm algorithm) {
  if (!is_staging_id(id)) co_return invalid_staging_id(id);
  auto staged = std::make_shared<DiskStaged>(id, paths_.staged(id), nullptr, algorithm, space_, background_);
  staged->make_file_later(disk_);
  co_return std::shared_ptr<StagedBlob>(std::move(staged));
}

io::Task<Result<std::shared_ptr<StagedBlob>>> Store::reopen_staged(std::string id, oci::Algorithm algorithm) {
  auto open = [this, &id, algorithm]() -> Result<std::shared_ptr<DiskStaged>> {
    if (!is_staging_id(id)) return make_error(ErrorCode::not_found, Subject::upload, "no such upload");
    auto file = disk_.open(paths_.staged(id), io::OpenMode::write);
    if (!file && file.error().code == ErrorCode::not_found) {
      return make_error(ErrorCode::not_found, Subject::upload, "no such upload");
    }
    if (!file) return file.error();
    return std::make_shared<DiskStaged>(id, paths_.staged(id), std::move(*file), algorithm, space_, background_);
  };
  HANSA_CO_TRY(auto staged, co_await io::blocking(io::Pool::disk, std::move(open)));
  auto rehash = [&staged] { return staged->rehash_piece(); };
  HANSA_CO_RETURN_IF_ERROR(co_await until_done(io::Pool::disk, std::move(rehash)));
  co_return std::shared_ptr<StagedBlob>(std::move(staged));
}

io::Task<Result<std::shared_ptr<StagedReader>>> Store::read_staged(std::string id) {
  auto work = [this, &id]() -> Result<std::shared_ptr<StagedReader>> {
    if (!is_staging_id(id)) return make_error(ErrorCode::not_found, Subject::upload, "no such upload");
    auto file = disk_.open(paths_.staged(id), io::OpenMode::read);
    if (!file && file.error().code == ErrorCode::not_found) {
      return make_error(ErrorCode::not_found, Subject::upload, "no such upload");
    }
    if (!file) return file.error();
    return std::make_shared<DiskStagedReader>(std::move(*file));
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<Result<void>> Store::discard_staged(std::string id) {
  auto work = [this, &id] { return discard_now(id); };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

Result<void> Store::discard_now(const std::string& id) {
  if (!is_staging_id(id)) return {};
  for (const auto& path : {paths_.staged_sidecar(id), paths_.staged(id)}) {
    auto removed = disk_.remove(path);
    if (!removed && removed.error().code != ErrorCode::not_found) return removed.error();
  }
  return {};
}

io::Task<Result<std::vector<std::string>>> Store::list_staged() {
  auto work = [this]() -> Result<std::vector<std::string>> {
    HANSA_TRY(const auto entries, disk_.list(paths_.staging()));
    std::vector<std::string> ids;
    for (const auto& entry : entries) {
      const bool staged = !entry.directory && is_staging_id(entry.name);
      if (staged && !entry.name.starts_with(put_prefix)) ids.push_back(entry.name);
    }
    return ids;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<Result<void>> Store::check_space(std::uint64_t more) {
  return space_.require(more, max_space_wait);
}

// ---- making durable ---------------------------------------------------------------------------------------------

io::Task<Result<DurabilityReceipt>> Store::finish(std::shared_ptr<StagedBlob> staged, oci::Digest expected) {
  auto& file = static_cast<DiskStaged&>(*staged);
  oci::Digest actual;
  if (file.has_digest(expected.algorithm())) {
    actual = file.digest();
  } else {
    HANSA_CO_TRY(actual, co_await digest_of(file, expected.algorithm()));
  }
  HANSA_CO_RETURN_IF_ERROR(check_digest(actual, expected));
  std::unique_ptr<io::File> replaced;
  auto work = [this, &file, &expected, &replaced] { return install(file, expected, &replaced); };
  auto receipt = co_await io::blocking(io::Pool::sync, std::move(work));
  if (replaced) co_await background_.close(std::move(replaced));
  co_return receipt;
}

io::Task<Result<DurabilityReceipt>> Store::finish_with(std::shared_ptr<StagedBlob> staged, std::string last,
                                                       oci::Digest expected) {
  auto& file = static_cast<DiskStaged&>(*staged);
  if (!file.has_digest(expected.algorithm())) {
    co_return co_await BlobStore::finish_with(std::move(staged), std::move(last), std::move(expected));
  }
  if (space_.is_tight()) co_await space_.request_margin();
  auto work = [this, &file, &last, &expected]() -> Result<DurabilityReceipt> {
    HANSA_RETURN_IF_ERROR(file.append_now(as_bytes(last)));
    HANSA_RETURN_IF_ERROR(check_digest(file.digest(), expected));
    return install(file, expected);
  };
  co_return co_await io::blocking(io::Pool::sync, std::move(work));
}

io::Task<Result<oci::Digest>> Store::digest_of(DiskStaged& staged, oci::Algorithm algorithm) {
  oci::Hasher hasher(algorithm);
  std::uint64_t at = 0;
  auto hash = [&] { return staged.hash_piece(hasher, at); };
  HANSA_CO_RETURN_IF_ERROR(co_await until_done(io::Pool::disk, std::move(hash)));
  co_return hasher.digest();
}

io::Task<Result<DurabilityReceipt>> Store::put(oci::Digest digest, std::string content) {
  if (space_.is_tight()) co_await space_.request_margin();
  auto work = [this, &digest, &content] { return put_now(digest, content); };
  co_return co_await io::blocking(io::Pool::sync, std::move(work));
}

Result<DurabilityReceipt> Store::put_now(const oci::Digest& digest, const std::string& content) {
  const oci::Digest actual = oci::Digest::compute(digest.algorithm(), as_bytes(content));
  if (actual != digest) {
    return make_error(ErrorCode::invalid, Subject::digest,
                      "the content has the digest " + actual.text() + ", not " + digest.text());
  }
  const std::string id = std::string(put_prefix) + random_.hex(16);
  HANSA_TRY(auto file, disk_.open(paths_.staged(id), io::OpenMode::create_new));
  DiskStaged staged(id, paths_.staged(id), std::move(file), digest.algorithm(), space_, background_);
  auto done = staged.append_now(as_bytes(content));
  Result<DurabilityReceipt> receipt = done ? install(staged, digest) : Result<DurabilityReceipt>(done.error());
  if (!receipt) {
    if (auto discarded = discard_now(id); !discarded) {  // On failure, the next start removes the file.
      log_.warn("failed to remove leftover staging file", {{"error", discarded.error().message}});
    }
  }
  return receipt;
}

bool Store::is_trusted(const oci::Digest& digest) {
  if (!unchecked_) return true;
  const MutexLock guard(mutex_);
  return trusted_.contains(digest);
}

void Store::mark_trusted(const oci::Digest& digest) {
  if (!unchecked_) return;
  const MutexLock guard(mutex_);
  if (trusted_.size() < cache_size_within_limit(max_trusted)) trusted_.insert(digest);
}

void Store::mark_all_verified() {
  unchecked_ = false;
  const MutexLock guard(mutex_);
  trusted_.clear();
}

io::Task<Result<DurabilityReceipt>> Store::renew_receipt(oci::Digest digest) {
  if (!is_trusted(digest)) {
    auto valid = co_await hash_shared(digest);
    if (!valid && valid.error().code == ErrorCode::corrupt) co_return no_blob(digest);
    if (!valid) co_return valid.error();
  }
  auto work = [this, digest] { return renew_now(digest); };
  co_return co_await io::blocking(io::Pool::sync, std::move(work));
}

Result<DurabilityReceipt> Store::renew_now(const oci::Digest& digest) {
  const MutexLock guard(lock_of(digest));
  auto info = disk_.info(paths_.file(digest));
  if (!info && info.error().code == ErrorCode::not_found) return no_blob(digest);
  if (!info) return info.error();
  if (unreadable_.contains(digest)) return no_blob(digest);
  // The file was fsynced before its rename, but a killed process may not have synced the directory.
  HANSA_RETURN_IF_ERROR(sync_directory(digest));
  {
    const MutexLock inner(mutex_);
    if (undurable_.contains(digest)) {
      return make_error(ErrorCode::io, Subject::blob,
                        "the directory entry of " + digest.text() + " could not be made durable; push the blob again");
    }
  }
  return receipt_locked(digest);
}

// Stages a file that is already on the same file system by hard-linking it.
io::Task<Result<std::shared_ptr<StagedBlob>>> Store::adopt_staged(std::string id, std::string file,
                                                                  oci::Algorithm algorithm) {
  auto work = [this, &id, &file]() -> Result<void> {
    if (!is_staging_id(id)) return make_error(ErrorCode::invalid, Subject::upload, "invalid upload id: " + id);
    auto linked = disk_.link(file, paths_.staged(id));
    if (linked || linked.error().code != ErrorCode::io) return linked;
    Error error = std::move(linked).error();
    error.code = ErrorCode::unsupported;
    return error;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(work)));
  auto staged = co_await reopen_staged(id, algorithm);
  if (!staged) static_cast<void>(co_await discard_staged(id));
  co_return staged;
}

}  // namespace hansa::blob::disk
