#include "store/meta/replica/lost_changes.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace hansa::meta {
namespace {

constexpr std::size_t compared_page = 256;  // Records of each state that are in memory.
constexpr std::string_view lost_changes_legend =
    "# The metadata was rolled back. This file compares what this member had seen with what it has then loaded.\n"
    "#   lost   The record was created or changed, and that change is lost. Repeat it unless a newer one replaces it.\n"
    "#   back   The record was deleted, and exists again. Delete it again.\n"
    "#   later  The record was probably changed after the rollback.\n";

// Reads all records of a snapshot in key order.
class KeyCursor {
 public:
  explicit KeyCursor(Snapshot& view) : view_(view) {}
  // Returns null at the end. The record is valid until advance().
  Result<const KeyValue*> current() {
    if (at_ == page_.size() && !ended_) {
      const std::string after = page_.empty() ? std::string() : page_.back().key;
      HANSA_TRY(page_, view_.range("", after, compared_page));
      at_ = 0;
      ended_ = page_.size() < compared_page;
    }
    const KeyValue* const record = at_ < page_.size() ? &page_[at_] : nullptr;
    return record;
  }
  void advance() { ++at_; }

 private:
  Snapshot& view_;
  std::vector<KeyValue> page_;
  std::size_t at_ = 0;
  bool ended_ = false;
};

// Visits each key of either state once.
Result<void> for_each_pair(Snapshot& former, Snapshot& loaded,
                           const std::function<Result<void>(const KeyValue* before, const KeyValue* now)>& visit) {
  for (KeyCursor left(former), right(loaded);;) {
    HANSA_TRY(const KeyValue* before, left.current());
    HANSA_TRY(const KeyValue* now, right.current());
    if (before == nullptr && now == nullptr) return {};
    if (before != nullptr && now != nullptr && before->key != now->key)
      (before->key < now->key ? now : before) = nullptr;
    HANSA_RETURN_IF_ERROR(visit(before, now));
    if (before != nullptr) left.advance();
    if (now != nullptr) right.advance();
  }
}

// Returns the newest revision that both histories are known to share.
Result<Revision> last_shared_revision(Snapshot& former, Snapshot& loaded) {
  Revision shared = 0;
  const auto note = [&shared](const KeyValue* before, const KeyValue* now) -> Result<void> {
    if (before != nullptr && now != nullptr && before->mod == now->mod && before->value == now->value) {
      shared = std::max(shared, now->mod);
    }
    return {};
  };
  HANSA_RETURN_IF_ERROR(for_each_pair(former, loaded, note));
  return shared;
}

std::string_view label_of_difference(const KeyValue* before, const KeyValue* now, Revision shared) {
  if (before != nullptr) return before->mod > shared ? "lost" : "later";
  return now->create <= shared ? "back" : "later";
}

// Returns the number of differences.
Result<std::uint64_t> write_differences(Snapshot& former, Snapshot& loaded, const DescribeDifference& describe,
                                        io::File& file) {
  HANSA_TRY(const Revision shared, last_shared_revision(former, loaded));
  HANSA_RETURN_IF_ERROR(file.truncate(0));
  HANSA_RETURN_IF_ERROR(file.write(0, as_bytes(lost_changes_legend)));
  std::uint64_t offset = lost_changes_legend.size();
  std::uint64_t count = 0;
  const auto add = [&](const KeyValue* before, const KeyValue* now) -> Result<void> {
    if (before != nullptr && now != nullptr && before->value == now->value) return {};
    const std::string difference = describe(before, now);
    if (difference.empty()) return {};
    const std::string line = fmt::format("{:5} {}\n", label_of_difference(before, now, shared), difference);
    ++count;
    return file.write(std::exchange(offset, offset + line.size()), as_bytes(line));
  };
  HANSA_RETURN_IF_ERROR(for_each_pair(former, loaded, add));
  HANSA_RETURN_IF_ERROR(file.sync());
  return count;
}

std::string unused_report_path(io::Disk& disk, const std::string& directory) {
  for (int number = 1;; ++number) {
    std::string path = fmt::format("{}/lost-changes-{}.txt", directory, number);
    if (!disk.info(path)) return path;
  }
}

}  // namespace

LostChanges::LostChanges(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& view_path,
                         DescribeDifference describe)
    : disk_(disk),
      clock_(clock),
      log_(log),
      directory_(view_path.substr(0, view_path.rfind('/'))),
      copy_(view_path + ".before-rollback"),
      describe_(std::move(describe)),
      due_(describe_ != nullptr && disk.info(copy_).has_value()) {}

Result<void> LostChanges::save(sqlite::Replica& view) {
  if (describe_ == nullptr || view.position().origin.empty()) return {};
  // The copy from an earlier rollback must not be overwritten without its report.
  Result<void> saved = disk_.info(copy_) ? write_report(view) : Result<void>();
  if (saved || saved.error().code == ErrorCode::corrupt) saved = write_copy(view);
  due_ = disk_.info(copy_).has_value();
  if (saved || saved.error().code == ErrorCode::corrupt) return {};
  log_.error(
      "failed to save the changes that the metadata has lost; free space for a copy of the view, or stop this node "
      "and move the view's files to another disk",
      {{"path", copy_}, {"error", saved.error().message}});
  return saved;
}

io::Task<void> LostChanges::report(sqlite::Replica& view, FeedThread& thread) {
  if (!due_.exchange(false)) co_return;
  auto write = [this, &view] { return write_report(view); };
  if (const auto written = co_await thread.run(std::move(write)); !written) {
    log_.error("failed to list the changes that the metadata has lost; the next start tries again",
               {{"path", copy_}, {"error", written.error().message}});
  }
}

Result<void> LostChanges::write_copy(sqlite::Replica& view) {
  const std::string unfinished = copy_ + ".tmp";
  const auto write = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(view.copy_to(unfinished));
    HANSA_TRY(const auto file, disk_.open(unfinished, io::OpenMode::create_private));
    HANSA_RETURN_IF_ERROR(file->sync());
    sqlite::Replica::remove_files(disk_, copy_);
    HANSA_RETURN_IF_ERROR(disk_.rename(unfinished, copy_));
    return disk_.sync_directory(directory_);
  };
  sqlite::Replica::remove_files(disk_, unfinished);
  const auto written = write();
  sqlite::Replica::remove_files(disk_, unfinished);
  return written;
}

Result<void> LostChanges::write_report(sqlite::Replica& view) {
  const std::string unfinished = directory_ + "/lost-changes.tmp";
  std::uint64_t count = 0;
  {
    HANSA_TRY(const auto copy, sqlite::Replica::open(disk_, clock_, log_, {.path = copy_}, {}));
    if (copy->position().origin.empty()) return make_error(ErrorCode::corrupt, copy_ + " is damaged; remove it");
    HANSA_TRY(const auto former, copy->read());
    HANSA_TRY(const auto loaded, view.read());
    HANSA_TRY(const auto file, disk_.open(unfinished, io::OpenMode::create_private));
    HANSA_TRY(count, write_differences(*former, *loaded, describe_, *file));
  }
  const std::string path = unused_report_path(disk_, directory_);
  HANSA_RETURN_IF_ERROR(count == 0 ? disk_.remove(unfinished) : disk_.rename(unfinished, path));
  HANSA_RETURN_IF_ERROR(disk_.sync_directory(directory_));
  if (count != 0) log_.warn("listed the changes that the metadata has lost", {{"path", path}, {"count", count}});
  sqlite::Replica::remove_files(disk_, copy_);
  return disk_.sync_directory(directory_);
}

}  // namespace hansa::meta
