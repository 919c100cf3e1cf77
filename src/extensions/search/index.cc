#include "extensions/search/index.h"

namespace hansa::search {
namespace {

Error not_open() {
  return make_error(ErrorCode::unavailable, "the search index of this node is not open yet; try again soon");
}

}  // namespace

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
  if (fault_ != Fault::none) HANSA_CHECK(IndexFile::remove(disk_, path_));
  auto opened = IndexFile::open(disk_, clock_, path_, owner_);
  if (!opened) {
    const ErrorCode code = opened.error().code;
    if (fault_ != Fault::none || (code != ErrorCode::corrupt && code != ErrorCode::unsupported)) return opened.error();
    fault_ = code == ErrorCode::corrupt ? Fault::damaged : Fault::foreign;
    return ensure_open();
  }
  publish(*std::move(opened));
  return std::optional(std::exchange(fault_, Fault::none));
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
    HANSA_CHECK(connection.execute("BEGIN"));
    HANSA_TRY(const Table::Changes changes, change(*current));
    auto changed = changes.empty() ? table() : std::make_shared<const Table>(table()->with(changes));
    const MutexLock commit_lock(commit_mutex_);
    HANSA_CHECK(connection.execute("COMMIT"));
    const MutexLock lock(mutex_);
    table_.swap(changed);
    return {};
  };
  auto written = transaction();
  if (!written) static_cast<void>(connection.execute("ROLLBACK"));  // It fails if SQLite has rolled back already.
  return written;
}

}  // namespace hansa::search
