#include "store/meta/sqlite/view_file.h"
#include "store/meta/sqlite/log_backlog.h"

namespace hansa::meta::sqlite {

struct ViewFile::Opened {
  Opened(io::Disk& disk, io::Clock& clock, const DatabaseOptions& options) : vfs(disk, clock), readers(vfs, options) {
    vfs.allow_backlog(options.path, max_log_backlog);
  }
  Vfs vfs;
  ReaderPool readers;
};

// Prevents the file from being quarantined, and reports any corruption that it finds.
class ViewFile::Transaction final : public ReadTransaction {
 public:
  Transaction(ViewFile& file, std::shared_ptr<Opened> opened, std::unique_ptr<ReadTransaction> inner)
      : file_(file), opened_(std::move(opened)), inner_(std::move(inner)) {}
  Revision revision() const override { return inner_->revision(); }
  Connection& connection() override { return inner_->connection(); }
  Result<std::unique_ptr<KeyValue>> get(std::string_view key) override { return watched(inner_->get(key)); }
  Result<std::vector<KeyValue>> range(std::string_view prefix, std::string_view after, std::size_t limit) override {
    return watched(inner_->range(prefix, after, limit));
  }

 private:
  template <class T>
  Result<T> watched(Result<T> result) {
    if (!result && result.error().code == ErrorCode::corrupt) file_.note_damage();
    return result;
  }

  ViewFile& file_;
  std::shared_ptr<Opened> opened_;  // Must outlive `inner_`.
  std::unique_ptr<ReadTransaction> inner_;
};

ViewFile::ViewFile(io::Disk& disk, io::Clock& clock, Logger& log, DatabaseOptions options)
    : disk_(disk),
      clock_(clock),
      log_(log),
      options_(std::move(options)),
      opened_(std::make_shared<Opened>(disk_, clock_, options_)) {}

std::shared_ptr<ViewFile::Opened> ViewFile::opened() {
  const MutexLock guard(mutex_);
  return opened_;
}

Result<bool> ViewFile::open() {
  return opened()->vfs.rewrite_wal(options_.path);
}

bool ViewFile::damaged() {
  return damaged_ || opened()->vfs.found_damage();
}

Result<std::unique_ptr<RealConnection>> ViewFile::connect(RealConnection::Role role) {
  return RealConnection::open(opened()->vfs, options_, role);
}

Result<std::unique_ptr<ReadTransaction>> ViewFile::read() {
  if (!complete_) {
    return make_error(ErrorCode::unavailable,
                      "this node's view of the metadata was corrupt and is being reloaded; try again soon");
  }
  auto held = opened();
  auto inner = held->readers.begin();
  if (!inner) {
    if (inner.error().code == ErrorCode::corrupt) note_damage();
    return std::move(inner).error();
  }
  return std::unique_ptr<ReadTransaction>(std::make_unique<Transaction>(*this, std::move(held), *std::move(inner)));
}

Result<void> ViewFile::copy_to(const std::string& path) {
  const auto held = opened();
  auto copied = copy_database(held->vfs, options_, path);
  if (!copied && copied.error().code == ErrorCode::corrupt) note_damage();
  return copied;
}

Result<void> ViewFile::quarantine() {
  const MutexLock guard(mutex_);
  if (opened_.use_count() > 1) {
    return make_error(ErrorCode::unavailable,
                      "the view " + options_.path + " is corrupt but still has readers; try again");
  }
  complete_ = false;
  damaged_ = true;  // Remember corruption that only the old VFS saw, so that the next call retries if the rename fails.
  const std::string quarantine_path = options_.path + ".damaged";
  log_.error("this node's view of the metadata is corrupt; quarantining it and reloading it",
             {{"path", options_.path}, {"quarantine_path", quarantine_path}});
  opened_ = std::make_shared<Opened>(disk_, clock_, options_);  // Closes the idle readers of the old file first.
  auto renamed = disk_.rename(options_.path, quarantine_path);
  if (!renamed && renamed.error().code != ErrorCode::not_found) return renamed;
  auto removed = disk_.remove(options_.path + "-wal");
  if (!removed && removed.error().code != ErrorCode::not_found) return removed;
  damaged_ = false;
  return {};
}

}  // namespace hansa::meta::sqlite
