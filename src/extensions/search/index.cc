#include "extensions/search/index.h"

#include <fmt/core.h>

#include <string_view>

#include "extensions/search/report_rows.h"
#include "extensions/search/rows.h"
#include "extensions/search/summary_rows.h"
#include "store/meta/sqlite/log_backlog.h"

namespace hansa::search {
namespace {

constexpr std::int64_t page_cache_bytes = 4 * MiB;  // The kernel caches the rest of the file.
constexpr std::size_t idle_readers = 2;

// Returns the first column of the first row, or nullopt if there is no row.
Result<std::optional<std::string>> first_text(meta::sqlite::Connection& connection, std::string_view sql) {
  HANSA_TRY(auto read, connection.prepare(sql));
  HANSA_TRY(const bool found, read.step());
  return found ? std::optional(std::string(read.column_text(0))) : std::nullopt;
}

std::string identity_of(const std::string& owner) {
  return fmt::format("{} {}", index_format, owner);
}

Error not_open() {
  return make_error(ErrorCode::unavailable, "the search index of this node is not open yet; try again soon");
}

}  // namespace

Result<std::shared_ptr<IndexFile>> IndexFile::open(io::Disk& disk, io::Clock& clock, const std::string& path,
                                                   const std::string& owner) {
  // A crash may lose the last transactions. The cursor is lost with them, so they are repeated.
  const meta::sqlite::DatabaseOptions options{
      .path = path, .readers = idle_readers, .cache_bytes = page_cache_bytes, .full_sync = false};
  std::shared_ptr<IndexFile> file(new IndexFile(disk, clock, options));
  file->vfs_.allow_backlog(path, meta::sqlite::max_log_backlog);
  HANSA_RETURN_IF_ERROR(file->vfs_.rewrite_wal(path));
  HANSA_TRY(file->writer_,
            meta::sqlite::RealConnection::open(file->vfs_, options, meta::sqlite::RealConnection::Role::writer));
  HANSA_RETURN_IF_ERROR(file->create_or_check(identity_of(owner)));
  HANSA_RETURN_IF_ERROR(ReportRows(*file->writer_).create_tables());
  return file;
}

Result<void> IndexFile::create_or_check(const std::string& identity) {
  HANSA_TRY(const auto any_table, first_text(*writer_, "SELECT name FROM sqlite_master"));
  if (!any_table) {
    // ReaderPool expects the table `meta` with these columns.
    HANSA_RETURN_IF_ERROR(writer_->execute("BEGIN; CREATE TABLE meta(k TEXT PRIMARY KEY, v) WITHOUT ROWID"));
    HANSA_RETURN_IF_ERROR(RowWriter(*writer_).create_tables());
    HANSA_RETURN_IF_ERROR(SummaryRows(*writer_).create_tables());
    HANSA_TRY(auto put, writer_->prepare("INSERT INTO meta VALUES('search index', ?1)"));
    HANSA_RETURN_IF_ERROR(put.bind(1, identity).run());
    return writer_->run("COMMIT");
  }
  const auto stored = first_text(*writer_, "SELECT v FROM meta WHERE k='search index'");
  if (!stored && stored.error().code != ErrorCode::internal) return stored.error();  // Otherwise the table is missing.
  if (stored && *stored == identity) return {};
  return make_error(ErrorCode::unsupported, "the file belongs to another registry or to another version");
}

Result<void> IndexFile::remove(io::Disk& disk, const std::string& path) {
  // The WAL goes last. Without it, what remains of the file could pass for a valid index.
  for (const std::string& name : {path, path + "-wal"}) {
    auto removed = disk.remove(name);
    if (!removed && removed.error().code != ErrorCode::not_found) return removed;
  }
  return {};
}

Result<std::optional<jobs::FeedCursor>> IndexFile::cursor() {
  HANSA_TRY(auto read,
            writer_->prepare("SELECT r.v, o.v FROM meta r, meta o WHERE r.k='revision' AND o.k='operation'"));
  HANSA_TRY(const bool found, read.step());
  if (!found) return std::optional<jobs::FeedCursor>();
  return std::optional(jobs::FeedCursor{.revision = static_cast<meta::Revision>(read.column_int(0)),
                                        .operation = std::string(read.column_text(1))});
}

Result<void> IndexFile::set_cursor(const std::optional<jobs::FeedCursor>& cursor) {
  if (!cursor) return writer_->run("DELETE FROM meta WHERE k IN ('revision', 'operation')");
  HANSA_TRY(auto put, writer_->prepare("INSERT OR REPLACE INTO meta VALUES('revision', ?1), ('operation', ?2)"));
  return put.bind(1, static_cast<std::int64_t>(cursor->revision)).bind(2, cursor->operation).run();
}

std::shared_ptr<IndexFile> Index::file() const {
  const MutexLock lock(mutex_);
  return file_;
}

std::shared_ptr<const Table> Index::table() const {
  const MutexLock lock(mutex_);
  return table_;
}

// The previous file and table are destroyed after the locks are released.
void Index::publish(std::shared_ptr<IndexFile> file) {
  auto table = std::make_shared<const Table>();
  const MutexLock commit_lock(commit_mutex_);
  const MutexLock lock(mutex_);
  file_.swap(file);
  table_.swap(table);
}

bool Index::is_missing() const {
  const auto info = disk_.info(path_);
  return !info && info.error().code == ErrorCode::not_found;
}

Result<std::optional<Index::Fault>> Index::ensure_open() {
  if (auto current = file()) {
    const bool deleted = is_missing();
    if (!deleted && !current->damaged()) return std::optional<Fault>();
    fault_ = deleted ? Fault::deleted : Fault::damaged;
    retiring_ = std::move(current);
    publish(nullptr);
  }
  // SQLite removes the WAL by its name when the last connection closes, so the new file must not exist by then.
  if (retiring_.use_count() > 1) return not_open();
  retiring_.reset();
  if (fault_ == Fault::none && is_missing()) fault_ = Fault::absent;
  if (fault_ != Fault::none) HANSA_RETURN_IF_ERROR(IndexFile::remove(disk_, path_));
  if (fault_ == Fault::copied && !install_copy()) fault_ = Fault::absent;
  static_cast<void>(disk_.remove(copy_path()));  // A crash may have left a part of a copy.
  auto opened = IndexFile::open(disk_, clock_, path_, owner_);
  if (!opened) {
    const ErrorCode code = opened.error().code;
    const bool is_empty = fault_ != Fault::none && fault_ != Fault::copied;
    if (is_empty || (code != ErrorCode::corrupt && code != ErrorCode::unsupported)) return opened.error();
    fault_ = code == ErrorCode::corrupt ? Fault::damaged : Fault::foreign;
    return ensure_open();
  }
  publish(*std::move(opened));
  return std::optional(std::exchange(fault_, Fault::none));
}

std::string Index::identity() const {
  return identity_of(owner_);
}

void Index::adopt_copy() {
  fault_ = Fault::copied;
  if (auto current = file()) retiring_ = std::move(current);
  publish(nullptr);
}

// The removal of the old WAL must be durable first, or SQLite could apply it to the copy after a power failure.
Result<void> Index::install_copy() {
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(path_.substr(0, path_.rfind('/'))));
  return disk_.rename(copy_path(), path_);
}

// A checkpoint never writes a page that is newer than a reader's state (https://sqlite.org/wal.html, "Concurrency").
Result<IndexView> Index::freeze() {
  const auto current = file();
  if (!current) return not_open();
  {
    // The columns say whether it was blocked, how many pages the WAL has, and how many of them the file now has.
    HANSA_TRY(auto checkpoint, current->writer().prepare("PRAGMA wal_checkpoint(PASSIVE)"));
    HANSA_TRY(const bool row, checkpoint.step());
    if (!row || checkpoint.column_int(0) != 0 || checkpoint.column_int(1) != checkpoint.column_int(2)) {
      return make_error(ErrorCode::unavailable, "the search index is in use by a long query; try again soon");
    }
  }
  return view();
}

void Index::close() {
  publish(nullptr);
  retiring_.reset();
}

void Index::note_damage() {
  if (const auto current = file()) current->note_damage();
}

Result<IndexView> Index::view() {
  const MutexLock commit_lock(commit_mutex_);
  IndexView view{.file = file(), .read = nullptr, .table = table()};
  if (!view.file) return not_open();
  auto read = view.file->read();
  if (!read && read.error().code == ErrorCode::corrupt) view.file->note_damage();
  HANSA_TRY(view.read, std::move(read));
  return view;
}

Result<void> Index::write(const std::function<Result<Table::Changes>(IndexFile&)>& change) {
  const auto current = file();
  if (!current) return not_open();
  meta::sqlite::Connection& connection = current->writer();
  const auto transaction = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(connection.execute("BEGIN"));
    HANSA_TRY(const Table::Changes changes, change(*current));
    auto changed = changes.empty() ? table() : std::make_shared<const Table>(table()->with(changes));
    const MutexLock commit_lock(commit_mutex_);
    HANSA_RETURN_IF_ERROR(connection.execute("COMMIT"));
    const MutexLock lock(mutex_);
    table_.swap(changed);
    return {};
  };
  auto written = transaction();
  if (!written) static_cast<void>(connection.execute("ROLLBACK"));  // It fails if SQLite has rolled back already.
  return written;
}

}  // namespace hansa::search
