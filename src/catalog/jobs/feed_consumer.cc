#include "catalog/jobs/feed_consumer.h"

namespace hansa::jobs {
namespace {

FeedCursor cursor_of(const meta::KeyValue& head) {
  return {.revision = head.mod, .operation = meta::head_operation(head.value)};
}

}  // namespace

Result<void> FeedConsumer::start(const std::optional<FeedCursor>& stored) {
  subscription_.reset();
  meta::Revision now = 0;
  FeedCursor newest;
  {
    HANSA_TRY(const auto snapshot, store_.snapshot());
    HANSA_TRY(const auto head, snapshot->get(meta::head_key));
    now = snapshot->revision();
    if (head) newest = cursor_of(*head);
  }
  if (stored == newest) return follow(now, newest, false);
  if (stored && stored->revision > 0 && stored->revision < newest.revision) {
    if (follow(stored->revision - 1, *stored, true)) return {};
    // The history begins right after the cursor, as it does when the store and the job were closed together.
    if (follow(stored->revision, *stored, false)) return {};
  }
  HANSA_RETURN_IF_ERROR(follow(now, newest, false));
  const MutexLock lock(mutex_);
  request_rescan();
  return {};
}

Result<void> FeedConsumer::follow(meta::Revision from, const FeedCursor& cursor, bool verify) {
  {
    const MutexLock lock(mutex_);
    queue_.clear();
    queued_keys_ = 0;
    received_ = from;
    newest_ = cursor;
    verify_next_ = verify;
  }
  HANSA_TRY(subscription_, store_.follow(from, [this](const meta::ChangeSet& changes) { receive(changes); }));
  return {};
}

void FeedConsumer::receive(const meta::ChangeSet& changes) {
  std::optional<FeedCursor> commit;
  std::vector<std::string> keys;
  for (const meta::Change& change : changes.changes) {
    if (change.now.key == meta::head_key) commit = cursor_of(change.now);
    if (keys.size() <= max_keys_ && wanted_(change.now.key)) keys.push_back(change.now.key);
  }
  const MutexLock lock(mutex_);
  const bool diverged = std::exchange(verify_next_, false) && commit != newest_;
  const bool rolled_back = changes.revision <= received_;
  received_ = changes.revision;
  if (changes.more) newest_ = {};  // The commit is unknown, and this cursor matches none.
  if (commit) newest_ = *std::move(commit);
  if (changes.more || diverged || rolled_back || queued_keys_ + keys.size() > max_keys_) {
    request_rescan();
  } else if (!keys.empty()) {
    push(changes.revision, std::move(keys));
  }
}

void FeedConsumer::push(meta::Revision revision, std::vector<std::string> keys) {
  queued_keys_ += keys.size();
  queue_.push_back({.sequence = ++last_sequence_, .revision = revision, .keys = std::move(keys), .cursor = newest_});
  queued_.notify();
}

void FeedConsumer::request_rescan() {
  queue_.clear();
  queued_keys_ = 0;
  push(0, {});
}

FeedBatch FeedConsumer::peek(std::size_t limit) const {
  const MutexLock lock(mutex_);
  FeedBatch batch;
  for (const Item& item : queue_) {
    if (batch.keys.size() >= limit) return batch;
    batch.rescan = batch.rescan || item.revision == 0;
    batch.keys.insert(batch.keys.end(), item.keys.begin(), item.keys.end());
    batch.cursor = item.cursor;
    batch.sequence = item.sequence;
  }
  batch.cursor = newest_;  // Later commits changed no wanted key.
  return batch;
}

void FeedConsumer::acknowledge(const FeedBatch& batch) {
  const MutexLock lock(mutex_);
  while (!queue_.empty() && queue_.front().sequence <= batch.sequence) {
    queued_keys_ -= queue_.front().keys.size();
    queue_.pop_front();
  }
}

bool FeedConsumer::has_processed(meta::Revision revision) const {
  const MutexLock lock(mutex_);
  return received_ >= revision && (queue_.empty() || queue_.front().revision > revision);
}

io::Task<Result<void>> FeedConsumer::wait(io::Duration limit) {
  const auto has_items = [this] {
    mutex_.assume_held();
    return !queue_.empty();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await queued_.wait(has_items, limit));
  co_return {};
}

}  // namespace hansa::jobs
