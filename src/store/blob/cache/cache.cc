#include "store/blob/cache/cache.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "store/blob/copy_checks.h"
#include "store/blob/disk/content_hasher.h"
#include "store/blob/disk/staged.h"

namespace hansa::blob {
namespace {

constexpr std::size_t max_open_files = 1024;
constexpr std::size_t max_open_file_memory = 16 * MiB;  // For the checksums of open files.
// Beyond this offset, each finished piece of a file goes to the disk at once. The kernel would otherwise write
// gigabytes in one burst, during which the disk serves nothing else for seconds.
constexpr std::uint64_t cache_writeback_from = 256 * MiB;
constexpr std::uint64_t cache_writeback_piece = 2 * MiB;

Error not_cached(const oci::Digest& digest) {
  return make_error(ErrorCode::not_found, Subject::blob, "blob " + digest.text() + " is not in the cache");
}

}  // namespace

Cache::NewFile::~NewFile() {
  release();
}

void Cache::NewFile::release() {
  if (const auto size = std::exchange(reserved_, std::nullopt)) cache_.index_.release(*size);
}

Result<void> Cache::NewFile::reserve(std::uint64_t size) {
  const std::uint64_t written = reserved_.value_or(0);
  release();
  const std::uint64_t more = cached_file_size(size) - written;
  const auto evicted = cache_.index_.reserve(size, cache_.shortfall_now(more));
  if (!evicted) return make_error(ErrorCode::out_of_space, Subject::blob, "the cache has no space for this blob");
  reserved_ = size;
  {
    const MutexLock guard(mutex_);
    evicted_.insert(evicted_.end(), evicted->begin(), evicted->end());
  }
  if (more <= max_eviction_lag || cache_.shortfall_now(0) > 0) remove_evicted();
  if (is_open()) return {};
  auto file = cache_.temporary_.create(name_);
  if (!file) {
    remove_evicted();
    return cache_.write_failed(std::move(file).error());
  }
  file_ = *std::move(file);
  return {};
}

void Cache::NewFile::remove_evicted(std::optional<std::uint64_t> written) {
  std::vector<CacheEntry> due;
  {
    const MutexLock guard(mutex_);
    written_bytes_ += written.value_or(0);
    while (!evicted_.empty() && (!written || written_bytes_ > removed_bytes_ + max_eviction_lag)) {
      removed_bytes_ += evicted_.back().size;
      due.push_back(evicted_.back());
      evicted_.pop_back();
    }
  }
  cache_.remove_evicted(due);
}

Result<void> Cache::NewFile::write(std::uint64_t offset, ConstBytes data) {
  remove_evicted(data.size());
  auto written = file_->write(offset, data);
  if (!written) return cache_.write_failed(std::move(written).error());
  const std::uint64_t first = offset / cache_writeback_piece * cache_writeback_piece;
  const std::uint64_t end = (offset + data.size()) / cache_writeback_piece * cache_writeback_piece;
  if (first >= cache_writeback_from && end > first) file_->start_writeback(first, end - first);
  return {};
}

Result<std::unique_ptr<io::File>> Cache::NewFile::open_for_reading() {
  auto file = cache_.ports_.disk.open(path(), io::OpenMode::read);
  if (!file) return cache_.write_failed(std::move(file).error());
  return file;
}

Result<void> Cache::NewFile::install(const oci::Digest& digest, disk::ChunkSums sums, Verified verified) {
  remove_evicted();
  const bool secondary = cache_.options_.is_secondary && cache_.options_.is_secondary(digest);
  const CacheEntry entry = cache_.index_.new_entry(digest, *reserved_, secondary);
  HANSA_RETURN_IF_ERROR(write(entry.size, as_bytes(disk::encode_sidecar(digest, entry.size, sums))));
  io::Disk& disk = cache_.ports_.disk;
  // XFS frees the blocks beyond the end of a file when its writer closes it. A truncation would wait for the disk.
  if (entry.size > chunk_size) {
    if (auto reader = disk.open(path(), io::OpenMode::read)) file_ = *std::move(reader);
  }
  auto renamed = disk.rename(path(), cache_.path_of(entry));
  if (!renamed && renamed.error().code == ErrorCode::not_found && disk.make_directories(cache_.directory())) {
    renamed = disk.rename(path(), cache_.path_of(entry));
  }
  if (!renamed) return cache_.write_failed(std::move(renamed).error());
  reserved_.reset();
  if (const auto replaced = cache_.index_.commit(entry)) cache_.remove_file(*replaced);
  auto blob = std::make_shared<disk::OpenBlob>(digest, std::move(file_), entry.size, std::move(sums));
  if (verified == Verified::file) blob->mark_verified(cache_.ports_.clock.boot());
  cache_.open_files_.insert(blob);
  return {};
}

void Cache::NewFile::remove() {
  remove_evicted();
  release();
  if (!is_open()) return;
  // The next start removes a file that stays.
  [[maybe_unused]] const auto removed = cache_.ports_.disk.remove(path());
  file_.reset();
}

// A blob that the Fetcher is writing. check_space() creates the file.
class Cache::Fill final : public StagedBlob {
 public:
  Fill(Cache& cache, std::string id, oci::Algorithm algorithm) : file(cache, std::move(id)), hasher(algorithm) {}

  std::uint64_t size() const override { return hasher.size(); }
  oci::Algorithm algorithm() const override { return hasher.algorithm(); }
  bool usable() const override { return file.is_open(); }
  io::Task<Result<void>> check_space(std::uint64_t more) override {
    return io::blocking(io::Pool::disk, [this, more] { return file.reserve(more); });
  }
  io::Task<Result<void>> append(ConstBytes data) override {
    return io::blocking(io::Pool::disk, [this, data]() -> Result<void> {
      HANSA_RETURN_IF_ERROR(file.write(hasher.size(), data));
      hasher.update_now(data);
      return {};
    });
  }

  NewFile file;
  disk::ContentHasher hasher;
};

class Cache::Reader final : public TrustingReader {
 public:
  Reader(Cache& cache, CacheEntry entry, std::shared_ptr<disk::OpenBlob> blob)
      : cache_(cache), entry_(std::move(entry)), blob_(std::move(blob)) {}

  std::uint64_t size() const override { return blob_->size(); }
  int descriptor() const override { return blob_->file().descriptor(); }
  void forget_verification() override { blob_->forget_verification(); }
  bool is_verified(std::uint64_t offset, std::uint64_t length) const override {
    return blob_->is_verified(offset, length, now(), verify_every());
  }
  io::Task<Result<void>> verify(std::uint64_t offset, std::uint64_t length) override {
    if (is_verified(offset, length)) co_return {};
    auto work = [this, offset, length] { return checked(blob_->verify(offset, length, now(), verify_every())); };
    co_return co_await io::blocking(io::Pool::disk, std::move(work));
  }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    return io::blocking(io::Pool::disk,
                        [this, offset, out] { return checked(blob_->read(offset, out, now(), verify_every())); });
  }

 private:
  io::BootTime now() const { return cache_.ports_.clock.boot(); }
  io::Duration verify_every() const { return cache_.options_.verify_every; }

  template <class T>
  Result<T> checked(Result<T> result) {
    if (result) return result;
    cache_.remove_unusable(entry_, result.error());
    return make_error(ErrorCode::unavailable, Subject::blob,
                      "the cached copy of blob " + entry_.digest.text() + " cannot be read; try again");
  }

  Cache& cache_;
  const CacheEntry entry_;
  const std::shared_ptr<disk::OpenBlob> blob_;
};

Cache::Cache(CachePorts ports, std::string directory, CacheOptions options)
    : ports_(ports),
      directory_(std::move(directory)),
      options_(options),
      temporary_(ports.disk, ports.random, directory_),
      index_(options.max_bytes, options.max_files),
      open_files_(max_open_files, max_open_file_memory) {}

io::Task<void> Cache::load() {
  auto work = [this] { return load_now(); };
  const auto loaded = co_await io::blocking(io::Pool::disk, std::move(work));
  if (!loaded) pause(loaded.error());
}

Result<void> Cache::load_now() {
  io::Disk& disk = ports_.disk;
  HANSA_RETURN_IF_ERROR(disk.make_directories(directory()));
  HANSA_RETURN_IF_ERROR(disk.make_directories(temporary_.directory()));
  HANSA_TRY(const auto files, disk.list(directory()));
  std::vector<CacheEntry> entries;
  for (const auto& file : files) {
    if (const auto entry = CacheEntry::parse(file.name)) entries.push_back(*entry);
  }
  for (const CacheEntry& entry : index_.load(std::move(entries))) remove_file(entry);
  HANSA_TRY(const auto leftovers, disk.list(temporary_.directory()));
  for (const auto& file : leftovers) HANSA_RETURN_IF_ERROR(disk.remove(temporary_.path(file.name)));
  return {};
}

bool Cache::is_paused() const {
  return ports_.clock.boot().since_boot < paused_until_.load();
}

void Cache::pause(const Error& error) {
  ++errors_;
  const io::Duration now = ports_.clock.boot().since_boot;
  if (paused_until_.exchange(now + cache_pause) > now) return;
  ports_.log.warn("failed to use the cache directory, so blobs are served without being cached",
                  {{"path", directory_}, {"error", error.message}});
}

Error Cache::write_failed(Error error) {
  pause(error);
  if (error.code != ErrorCode::out_of_space) error.code = ErrorCode::io;
  return error;
}

// ---- Reading ----------------------------------------------------------------------------------------------------

io::Task<Result<std::shared_ptr<BlobReader>>> Cache::open(oci::Digest digest) {
  const auto entry = index_.use(digest);
  if (!entry) co_return not_cached(digest);
  auto blob = open_files_.find(digest);
  if (blob == nullptr) {
    auto work = [this, &entry]() -> std::shared_ptr<disk::OpenBlob> {
      auto opened = open_now(*entry);
      if (!opened) remove_unusable(*entry, opened.error());
      return opened.value_or(nullptr);
    };
    blob = co_await io::blocking(io::Pool::disk, std::move(work));
    if (blob == nullptr) co_return not_cached(digest);
  }
  co_return std::shared_ptr<BlobReader>(std::make_shared<Reader>(*this, *entry, std::move(blob)));
}

Result<std::shared_ptr<disk::OpenBlob>> Cache::open_now(const CacheEntry& entry) {
  HANSA_TRY(auto file, ports_.disk.open(path_of(entry), io::OpenMode::read));
  std::vector<std::byte> trailer(disk::sidecar_size(entry.size));
  HANSA_TRY(const std::size_t count, file->read(entry.size, trailer));
  auto sums = disk::decode_sidecar(ConstBytes(trailer).first(count), entry.digest, entry.size);
  if (!sums) return make_error(ErrorCode::corrupt, Subject::blob, "the checksums in the file are damaged");
  auto blob = std::make_shared<disk::OpenBlob>(entry.digest, std::move(file), entry.size, *std::move(sums));
  open_files_.insert(blob);
  // An open file would keep the space of an entry that was evicted meanwhile.
  if (!index_.contains(entry.digest)) open_files_.drop(entry.digest);
  return blob;
}

void Cache::remove_unusable(const CacheEntry& entry, const Error& error) {
  open_files_.drop(entry.digest);
  if (!index_.remove(entry)) return;
  ++errors_;
  ports_.log.warn("removed an unusable file from the cache", {{"path", path_of(entry)}, {"error", error.message}});
  remove_file(entry);
}

void Cache::remove_file(const CacheEntry& entry) {
  const auto removed = ports_.disk.remove(path_of(entry));
  open_files_.drop(entry.digest);
  // The pause keeps a cache that cannot evict from growing quickly.
  if (!removed && removed.error().code != ErrorCode::not_found) pause(removed.error());
}

// ---- Writing ----------------------------------------------------------------------------------------------------

// Returns how many bytes the disk lacks to take `more` and still keep its share free.
std::uint64_t Cache::shortfall_now(std::uint64_t more) const {
  const auto space = ports_.disk.space(directory_);
  if (!space) return 0;
  const std::uint64_t wanted = more + options_.reserved_bytes + std::min(options_.min_free_bytes, space->total / 4);
  return wanted - std::min(wanted, space->available);
}

void Cache::remove_evicted(const std::vector<CacheEntry>& evicted) {
  evictions_ += evicted.size();
  for (const CacheEntry& entry : evicted) remove_file(entry);
}

io::Task<void> Cache::evict_idle() {
  auto work = [this] { remove_evicted(index_.take_idle()); };
  co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<void> Cache::free_disk() {
  auto work = [this] { remove_evicted(index_.shrink(shortfall_now(0))); };
  co_await io::blocking(io::Pool::disk, std::move(work));
}

Result<void> Cache::test_write() const {
  const std::string name = temporary_.new_name();
  const std::string target = directory() + "/probe";  // load() ignores this name.
  HANSA_TRY(const auto file, temporary_.create(name));
  Result<void> done = file->write(0, as_bytes(name));
  if (done) done = ports_.disk.make_directories(directory());
  if (done) done = ports_.disk.rename(temporary_.path(name), target);
  const Result<void> removed = ports_.disk.remove(done ? target : temporary_.path(name));
  return done ? removed : done;
}

io::Task<void> Cache::put(oci::Digest digest, io::SharedBytes content, disk::ChunkSums sums) {
  if (content->empty() || !accepts(content->size()) || index_.contains(digest)) co_return;
  NewFile file(*this);
  auto work = [&] {
    const bool stored =
        file.reserve(content->size()) && file.write(0, as_bytes(*content)) && file.install(digest, std::move(sums));
    if (!stored) file.remove();
  };
  co_await io::blocking(io::Pool::disk, std::move(work));
}

std::shared_ptr<const std::string> Cache::new_staged_id() {
  return std::make_shared<const std::string>(temporary_.new_name());
}

io::Task<Result<std::shared_ptr<StagedBlob>>> Cache::create_staged(std::string id, oci::Algorithm algorithm) {
  co_return std::shared_ptr<StagedBlob>(std::make_shared<Fill>(*this, std::move(id), algorithm));
}

io::Task<Result<std::shared_ptr<StagedReader>>> Cache::read_staged(std::string id) {
  auto work = [this, &id] { return ports_.disk.open(temporary_.path(id), io::OpenMode::read); };
  auto file = co_await io::blocking(io::Pool::disk, std::move(work));
  if (!file && file.error().code == ErrorCode::not_found) co_return std::move(file).error();
  if (!file) co_return write_failed(std::move(file).error());
  co_return std::shared_ptr<StagedReader>(std::make_shared<disk::DiskStagedReader>(*std::move(file)));
}

io::Task<Result<void>> Cache::finish(std::shared_ptr<StagedBlob> staged, oci::Digest digest) {
  auto& fill = static_cast<Fill&>(*staged);
  HANSA_CO_RETURN_IF_ERROR(fill.hasher.check(digest));
  // The bytes were hashed on their way to the file, where they may have been for a long time.
  auto work = [&fill, &digest] { return fill.file.install(digest, fill.hasher.sums(), NewFile::Verified::bytes); };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<void> Cache::discard(std::shared_ptr<StagedBlob> staged, std::string) {
  if (staged == nullptr || !staged->usable()) co_return;
  auto work = [&staged] { static_cast<Fill&>(*staged).file.remove(); };
  co_await io::blocking(io::Pool::disk, std::move(work));
}

}  // namespace hansa::blob
