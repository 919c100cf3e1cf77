#include "store/meta/sqlite/vfs.h"

#include <fmt/core.h>

#include <sqlite3.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <new>
#include <utility>

#include "store/meta/sqlite/coalescing_file.h"
#include "store/meta/sqlite/log_backlog.h"
#include "store/meta/sqlite/log_check.h"
#include "store/meta/sqlite/vfs_state.h"

namespace hansa::meta::sqlite {
namespace {

constexpr int max_path = 1024;
constexpr auto page_bytes = static_cast<std::size_t>(page_size);
constexpr auto summed_bytes = static_cast<std::size_t>(page_size - page_reserve);
constexpr std::uint64_t wal_header_bytes = 32;  // Bytes before the first frame (SQLite's file format, section 4).
constexpr std::uint64_t wal_frame_header = 24;  // Bytes before each page.

// The state of an open file, attached to SQLite's sqlite3_file.
struct OpenFile {
  Vfs* vfs = nullptr;
  std::string path;
  std::unique_ptr<io::File> file;
  std::shared_ptr<Vfs::PathState> state;
  bool main = false;
  bool wal = false;
  CoalescingFile* log = nullptr;                  // The same as `file`, for a WAL.
  bool in_commit_frame = false;                   // The last write was the header of the last frame of a transaction.
  std::atomic<bool> needs_directory_sync = true;  // The directory has not been synced since the file was opened.
};
struct Handle {
  sqlite3_file base;
  OpenFile* open;
};
OpenFile& unwrap(sqlite3_file* file) {
  return *reinterpret_cast<Handle*>(file)->open;
}
Vfs& unwrap(sqlite3_vfs* vfs) {
  return *static_cast<Vfs*>(vfs->pAppData);
}

std::string directory_of(const std::string& path) {
  const auto slash = path.rfind('/');
  return slash == 0 || slash == std::string::npos ? "/" : path.substr(0, slash);
}

int code_of(const Error& error, int otherwise) {
  return error.code == ErrorCode::out_of_space ? SQLITE_FULL : otherwise;
}

std::uint64_t page_number(std::uint64_t offset) {
  return offset / page_bytes + 1;
}

void write_page_checksum(Bytes page, std::uint64_t offset) {
  const std::uint64_t sum = page_sum(page.first(summed_bytes), page_number(offset));
  std::memcpy(page.data() + summed_bytes, &sum, sizeof sum);
}

// An all-zero page is invalid too, because in WAL mode every page that is read has been written.
bool page_is_valid(ConstBytes page, std::uint64_t offset) {
  std::uint64_t stored = 0;
  std::memcpy(&stored, page.data() + summed_bytes, sizeof stored);
  return stored == page_sum(page.first(summed_bytes), page_number(offset));
}

// Returns true if the database header has the expected page size and reserved bytes (SQLite's file format, section
// 1.3).
bool has_expected_format(ConstBytes header) {
  constexpr std::string_view magic("SQLite format 3", 16);
  return as_text(header.first(magic.size())) == magic && header[16] == std::byte{page_size >> 8} &&
         header[17] == std::byte{page_size & 0xff} && header[20] == std::byte{page_reserve};
}

// SQLite reads part of page 1 before it knows the page size. The checksum cannot be verified at that point, because a
// power failure during a checkpoint may have torn the page while the intact copy is in the WAL. The whole page is read
// and verified later.
int read_part_of_page(OpenFile& open, Bytes out, std::uint64_t offset) {
  constexpr std::size_t database_header_bytes = 100;
  std::ranges::fill(out, std::byte{0});
  auto got = open.file->read(offset, out);
  if (!got) return SQLITE_IOERR_READ;
  if (*got < out.size()) return SQLITE_IOERR_SHORT_READ;
  const bool header = offset == 0 && out.size() >= database_header_bytes;
  return header && !has_expected_format(out) ? SQLITE_IOERR_DATA : SQLITE_OK;
}

// Returns true if a read or write of the WAL covers exactly the page of one frame.
bool is_frame_page(std::uint64_t offset, std::size_t size) {
  constexpr std::uint64_t first = wal_header_bytes + wal_frame_header;
  return size == page_bytes && offset >= first && (offset - first) % (page_bytes + wal_frame_header) == 0;
}

// Only the last frame of a transaction states the size of the database (SQLite's file format, section 4.1).
bool is_commit_header(std::uint64_t offset, ConstBytes data) {
  return data.size() == wal_frame_header && is_frame_page(offset + wal_frame_header, page_bytes) &&
         std::ranges::any_of(data.subspan(4, 4), [](std::byte one) { return one != std::byte{0}; });
}

// Other connections may read a transaction as soon as SQLite has written it, which is without a sync in a view. Its
// last write is the page of the commit frame or, if SQLite has corrected the checksums, the header of that frame.
Result<void> write_to_log(OpenFile& open, std::uint64_t offset, ConstBytes data) {
  const bool follows_commit_header = std::exchange(open.in_commit_frame, is_commit_header(offset, data));
  open.state->forget_range(offset, data.size());
  HANSA_RETURN_IF_ERROR(open.log->write(offset, data));
  if (is_frame_page(offset, data.size())) open.state->remember(offset, data);
  return follows_commit_header || open.in_commit_frame ? open.log->flush() : Result<void>();
}

bool wal_read_is_valid(OpenFile& open, std::uint64_t offset, ConstBytes bytes) {
  if (is_frame_page(offset, bytes.size())) return open.state->matches(offset, bytes);
  // Recovery reads frames with their headers and verifies the checksums in them.
  const bool frame = bytes.size() == wal_frame_header + page_bytes;
  return !frame || open.state->matches(offset + wal_frame_header, bytes.subspan(wal_frame_header));
}

int read_checked(OpenFile& open, Bytes out, std::uint64_t offset) {
  if (open.main && out.size() != page_bytes) {
    const std::uint64_t within = offset % page_bytes;
    if (within + out.size() > page_bytes) return SQLITE_IOERR_DATA;  // The file has another page size.
    if (offset < page_bytes) return read_part_of_page(open, out, offset);
    // Since version 3.45, SQLite reads overflow pages past its cache and without their reserved bytes.
    std::array<std::byte, page_size> page{};
    const int code = read_checked(open, page, offset - within);
    std::ranges::copy(std::span(page).subspan(within, out.size()), out.begin());
    return code;
  }
  auto got = open.file->read(offset, out);
  if (!got) return SQLITE_IOERR_READ;
  if (*got < out.size()) {
    std::fill(out.begin() + static_cast<std::ptrdiff_t>(*got), out.end(), std::byte{0});
    // A truncated database is corrupt. SQLite would treat the missing page as empty.
    return open.main && offset + *got > 0 ? SQLITE_IOERR_DATA : SQLITE_IOERR_SHORT_READ;
  }
  if (open.main) return page_is_valid(out, offset) ? SQLITE_OK : SQLITE_IOERR_DATA;
  if (open.wal) return wal_read_is_valid(open, offset, out) ? SQLITE_OK : SQLITE_IOERR_DATA;
  return SQLITE_OK;
}

int read_file(sqlite3_file* file, void* buffer, int amount, sqlite3_int64 at) {
  OpenFile& open = unwrap(file);
  const Bytes out(static_cast<std::byte*>(buffer), static_cast<std::size_t>(amount));
  const int code = read_checked(open, out, static_cast<std::uint64_t>(at));
  if (open.main && code == SQLITE_IOERR_DATA) open.vfs->note_damage();
  return code;
}

int write_file(sqlite3_file* file, const void* buffer, int amount, sqlite3_int64 at) {
  OpenFile& open = unwrap(file);
  const ConstBytes data(static_cast<const std::byte*>(buffer), static_cast<std::size_t>(amount));
  const auto offset = static_cast<std::uint64_t>(at);
  if (open.main) {
    if (data.size() != page_bytes || offset % page_bytes != 0) return SQLITE_IOERR_WRITE;
    std::array<std::byte, page_size> page;
    std::ranges::copy(data, page.begin());
    write_page_checksum(page, offset);
    auto written = open.file->write(offset, page);
    return written ? SQLITE_OK : code_of(written.error(), SQLITE_IOERR_WRITE);
  }
  auto written = open.wal ? write_to_log(open, offset, data) : open.file->write(offset, data);
  return written ? SQLITE_OK : code_of(written.error(), SQLITE_IOERR_WRITE);
}

int close_file(sqlite3_file* file) {
  auto* handle = reinterpret_cast<Handle*>(file);
  if (handle->open != nullptr) {
    handle->open->state->unlock(handle->open, SQLITE_LOCK_NONE);
    delete handle->open;
    handle->open = nullptr;
  }
  return SQLITE_OK;
}

int truncate_file(sqlite3_file* file, sqlite3_int64 size) {
  OpenFile& open = unwrap(file);
  if (open.wal) open.state->forget_from(static_cast<std::uint64_t>(size));
  // SQLite truncates the WAL only after a complete checkpoint.
  auto done = open.wal && size == 0 ? empty_log(*open.file) : open.file->truncate(static_cast<std::uint64_t>(size));
  return done ? SQLITE_OK : code_of(done.error(), SQLITE_IOERR_TRUNCATE);
}

int sync_file(sqlite3_file* file, int) {
  OpenFile& open = unwrap(file);
  auto synced = open.file->sync();
  if (!synced) return code_of(synced.error(), SQLITE_IOERR_FSYNC);
  if (open.needs_directory_sync.exchange(false)) {
    auto directory_synced = open.vfs->disk().sync_directory(directory_of(open.path));
    if (!directory_synced) {
      open.needs_directory_sync = true;
      return SQLITE_IOERR_DIR_FSYNC;
    }
  }
  return SQLITE_OK;
}

int file_size(sqlite3_file* file, sqlite3_int64* size) {
  auto result = unwrap(file).file->size();
  if (!result) return SQLITE_IOERR_FSTAT;
  *size = static_cast<sqlite3_int64>(*result);
  return SQLITE_OK;
}

int lock_file(sqlite3_file* file, int level) {
  return unwrap(file).state->lock(&unwrap(file), level);
}
int unlock_file(sqlite3_file* file, int level) {
  unwrap(file).state->unlock(&unwrap(file), level);
  return SQLITE_OK;
}
int check_reserved(sqlite3_file* file, int* result) {
  *result = unwrap(file).state->reserved() ? 1 : 0;
  return SQLITE_OK;
}
int file_control(sqlite3_file*, int, void*) {
  return SQLITE_NOTFOUND;
}
int sector_size(sqlite3_file*) {
  return page_size;
}
int characteristics(sqlite3_file*) {
  return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

// `Out` is the `void volatile**` that sqlite3_io_methods requires.
template <class Out>
int shm_map(sqlite3_file* file, int region, int size, int extend, Out out) {
  void* memory = nullptr;
  const int code = unwrap(file).state->map_region(region, size, extend != 0, &memory);
  *out = memory;
  return code;
}
int shm_lock(sqlite3_file* file, int first, int count, int flags) {
  OpenFile& open = unwrap(file);
  const bool exclusive = (flags & SQLITE_SHM_EXCLUSIVE) != 0;
  if ((flags & SQLITE_SHM_LOCK) != 0) return open.state->lock_shm(&open, first, count, exclusive);
  open.state->unlock_shm(&open, first, count, exclusive);
  return SQLITE_OK;
}
void shm_barrier(sqlite3_file*) {
  std::atomic_thread_fence(std::memory_order_seq_cst);
}
int shm_unmap(sqlite3_file* file, int forget) {
  unwrap(file).state->unmap(&unwrap(file), forget != 0);
  return SQLITE_OK;
}

constexpr sqlite3_io_methods io_methods = {
    2,         close_file,  read_file,      write_file,   truncate_file, sync_file,       file_size,
    lock_file, unlock_file, check_reserved, file_control, sector_size,   characteristics, shm_map,
    shm_lock,  shm_barrier, shm_unmap,      nullptr,      nullptr};

int open_file(sqlite3_vfs* vfs, const char* path, sqlite3_file* file, int flags, int* out_flags) {
  auto* handle = new (file) Handle{};
  // temp_store=MEMORY keeps temporary files in memory, so a request for one is a configuration error.
  if (path == nullptr) return SQLITE_CANTOPEN;
  io::OpenMode mode = io::OpenMode::write;
  if ((flags & SQLITE_OPEN_READONLY) != 0) mode = io::OpenMode::read;
  if ((flags & SQLITE_OPEN_CREATE) != 0) mode = io::OpenMode::create;
  auto opened = unwrap(vfs).open(path, mode);
  if (!opened) return code_of(opened.error(), SQLITE_CANTOPEN);
  auto open = std::make_unique<OpenFile>();
  open->vfs = &unwrap(vfs);
  open->path = path;
  open->file = std::move(*opened);
  open->state = unwrap(vfs).state_of(path);
  open->main = (flags & SQLITE_OPEN_MAIN_DB) != 0;
  open->wal = (flags & SQLITE_OPEN_WAL) != 0;
  if (open->wal) {
    auto log = std::make_unique<CoalescingFile>(std::move(open->file));
    open->log = log.get();
    open->file = std::move(log);
  }
  handle->open = open.release();
  handle->base.pMethods = &io_methods;
  if (out_flags != nullptr) *out_flags = flags;
  return SQLITE_OK;
}

int delete_file(sqlite3_vfs* vfs, const char* path, int sync_directory) {
  io::Disk& disk = unwrap(vfs).disk();
  unwrap(vfs).state_of(path)->forget_from(0);
  auto removed = unwrap(vfs).remove(path);
  if (!removed) return removed.error().code == ErrorCode::not_found ? SQLITE_IOERR_DELETE_NOENT : SQLITE_IOERR_DELETE;
  if (sync_directory != 0 && !disk.sync_directory(directory_of(path))) return SQLITE_IOERR_DIR_FSYNC;
  return SQLITE_OK;
}

int access_file(sqlite3_vfs* vfs, const char* path, int, int* result) {
  auto info = unwrap(vfs).disk().info(path);
  if (!info && info.error().code != ErrorCode::not_found) return SQLITE_IOERR_ACCESS;
  // An empty file counts as absent, as in SQLite's own VFS.
  *result = info && info->size > 0 ? 1 : 0;
  return SQLITE_OK;
}

int full_path(sqlite3_vfs*, const char* path, int size, char* out) {
  if (std::strlen(path) >= static_cast<std::size_t>(size)) return SQLITE_CANTOPEN;
  std::strcpy(out, path);
  return SQLITE_OK;
}

// Exists only for completeness. SQLite gets its randomness from the default VFS.
int randomness(sqlite3_vfs* vfs, int count, char* out) {
  auto state = static_cast<std::uint64_t>(unwrap(vfs).clock().wall().time_since_epoch().count());
  for (int i = 0; i < count; ++i) {
    state = state * 6364136223846793005ULL + 1442695040888963407ULL;
    out[i] = static_cast<char>(state >> 56);
  }
  return count;
}

int current_time(sqlite3_vfs* vfs, sqlite3_int64* out) {
  // The Unix epoch as a Julian day number, in milliseconds.
  constexpr sqlite3_int64 unix_epoch = 24405875LL * 8640000LL;
  const auto wall = unwrap(vfs).clock().wall().time_since_epoch();
  *out = unix_epoch + io::milliseconds_in(wall);
  return SQLITE_OK;
}

// Sleeps between two attempts to take a lock, for the full time requested, because SQLite counts attempts and not time.
// If readers woke each other on every unlock, they would use up their attempts while the thread that owns the lock is
// descheduled.
int sleep_between_attempts(sqlite3_vfs*, int microseconds) {
  sqlite3_vfs* system = sqlite3_vfs_find(nullptr);
  return system->xSleep(system, microseconds);
}

int last_error(sqlite3_vfs*, int, char*) {
  return 0;
}

// Writes the content of a file again, syncs it and returns its size.
Result<std::uint64_t> rewrite_file(io::File& file) {
  constexpr std::size_t piece_bytes = 256 * KiB;
  std::vector<std::byte> piece(piece_bytes);
  std::uint64_t offset = 0;
  while (true) {
    HANSA_TRY(const std::size_t count, file.read(offset, piece));
    if (count == 0) break;
    HANSA_RETURN_IF_ERROR(file.write(offset, ConstBytes(piece).first(count)));
    offset += count;
  }
  HANSA_RETURN_IF_ERROR(file.sync());
  return offset;
}

// SQLite's memory statistics, which Hansa does not use, take a process-wide lock on every allocation. They can be
// disabled only before SQLite is first used. If that fails, it only costs performance.
void disable_memory_statistics() {
  static std::once_flag once;
  std::call_once(once, [] { sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); });
}

}  // namespace

Vfs::Vfs(io::Disk& disk, io::Clock& clock) : disk_(disk), clock_(clock), vfs_(std::make_unique<sqlite3_vfs>()) {
  disable_memory_statistics();
  // The address makes the name unique among the registered VFSs.
  name_ = fmt::format("hansa-{}", reinterpret_cast<std::uintptr_t>(this));
  *vfs_ = sqlite3_vfs{};
  vfs_->iVersion = 2;
  vfs_->szOsFile = sizeof(Handle);
  vfs_->mxPathname = max_path;
  vfs_->zName = name_.c_str();
  vfs_->pAppData = this;
  vfs_->xOpen = open_file;
  vfs_->xDelete = delete_file;
  vfs_->xAccess = access_file;
  vfs_->xFullPathname = full_path;
  vfs_->xRandomness = randomness;
  vfs_->xSleep = sleep_between_attempts;
  vfs_->xGetLastError = last_error;
  vfs_->xCurrentTimeInt64 = current_time;
  sqlite3_vfs_register(vfs_.get(), 0);
}

Vfs::~Vfs() {
  sqlite3_vfs_unregister(vfs_.get());
}

std::shared_ptr<Vfs::PathState> Vfs::state_of(const std::string& path) {
  const MutexLock guard(mutex_);
  auto& known = states_[path];
  auto state = known.lock();
  if (!state) known = state = std::make_shared<PathState>();
  return state;
}

void Vfs::allow_backlog(const std::string& path, std::uint64_t limit) {
  backlog_ = std::make_unique<LogBacklog>(disk_, path + "-wal", limit);
}

Result<std::unique_ptr<io::File>> Vfs::open(const std::string& path, io::OpenMode mode) {
  return backlog_ && path == backlog_->path() ? backlog_->open(mode) : disk_.open(path, mode);
}

Result<void> Vfs::remove(const std::string& path) {
  if (backlog_ && path == backlog_->path()) backlog_->forget();
  return disk_.remove(path);
}

Result<bool> Vfs::rewrite_wal(const std::string& path) {
  auto opened = disk_.open(path + "-wal", io::OpenMode::write);
  if (!opened && opened.error().code == ErrorCode::not_found) return false;
  if (!opened) return opened.error();
  auto size = rewrite_file(**opened);
  // A copy-on-write file system needs space even to overwrite a file.
  if (!size && size.error().code == ErrorCode::out_of_space && backlog_) {
    HANSA_RETURN_IF_ERROR(backlog_->hold_all());
    size = (*opened)->size();
  }
  if (!size) return size.error();
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(directory_of(path)));
  return *size > 0;
}

}  // namespace hansa::meta::sqlite
