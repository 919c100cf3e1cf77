// Feed keeps the most recent change sets of a store and delivers new ones to subscribers. It implements
// MetadataStore::follow().
//
// Thread safety: all methods are thread-safe. Listeners run in revision order while the lock is held, so ending a
// subscription waits for a call in progress.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "store/meta/store.h"

namespace hansa::meta {

// Subscribers start at the newest revision of a snapshot, so the history only has to cover the short time between
// taking the snapshot and subscribing.
inline constexpr std::size_t default_history = 10'000;  // change sets
inline constexpr std::size_t default_history_bytes = 4UL * 1024 * 1024;

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  // Keeps at most `limit` change sets and `limit_bytes` bytes for subscribers that start at an earlier revision.
  Feed(std::size_t limit, std::size_t limit_bytes) : limit_(limit), limit_bytes_(limit_bytes) {}

  // Delivers `changes` to all listeners and appends it to the history.
  void publish(ChangeSet changes) {
    const MutexLock guard(mutex_);
    for (auto& [id, listener] : listeners_) listener(changes);
    newest_ = changes.revision;
    bytes_ += size_of(changes);
    history_.push_back(std::move(changes));
    while (history_.size() > limit_ || bytes_ > limit_bytes_) {
      bytes_ -= size_of(history_.front());
      before_ = history_.front().revision;
      history_.pop_front();
    }
  }
  // Sets the revision that the store has when it is opened.
  void start_at(Revision revision) {
    const MutexLock guard(mutex_);
    before_ = newest_ = revision;
  }
  // Clears the history after the store was reloaded, and delivers the differences to all listeners. The new revision
  // may be lower than the previous one.
  void restart(const ChangeSet& changes) {
    const MutexLock guard(mutex_);
    history_.clear();
    bytes_ = 0;
    before_ = newest_ = changes.revision;
    if (changes.changes.empty() && !changes.more) return;
    for (auto& [id, listener] : listeners_) listener(changes);
  }

  Revision newest() {
    const MutexLock guard(mutex_);
    return newest_;
  }

  // Replays the history after `from` to `listener` and subscribes it. Fails with ErrorCode::range if `from` is outside
  // the history.
  Result<std::unique_ptr<Subscription>> follow(Revision from, std::function<void(const ChangeSet&)> listener) {
    const MutexLock guard(mutex_);
    if (from < before_ || from > newest_) {
      return make_error(ErrorCode::range, "revision " + std::to_string(from) + " is outside the retained history (" +
                                              std::to_string(before_) + " to " + std::to_string(newest_) + ")");
    }
    for (const auto& changes : history_) {
      if (changes.revision > from) listener(changes);
    }
    listeners_.emplace(++last_id_, std::move(listener));
    return std::unique_ptr<Subscription>(std::make_unique<Follower>(shared_from_this(), last_id_));
  }

 private:
  class Follower final : public Subscription {
   public:
    Follower(std::shared_ptr<Feed> feed, std::size_t id) : feed_(std::move(feed)), id_(id) {}
    ~Follower() override {
      const MutexLock guard(feed_->mutex_);
      feed_->listeners_.erase(id_);
    }

   private:
    std::shared_ptr<Feed> feed_;
    std::size_t id_;
  };

  static std::size_t size_of(const ChangeSet& changes) {
    std::size_t bytes = sizeof changes;
    for (const auto& change : changes.changes) bytes += sizeof change + change.now.key.size() + change.now.value.size();
    return bytes;
  }

  std::size_t limit_;
  std::size_t limit_bytes_;
  Mutex mutex_;
  std::size_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  std::map<std::size_t, std::function<void(const ChangeSet&)>> listeners_ HANSA_GUARDED_BY(mutex_);
  std::size_t last_id_ HANSA_GUARDED_BY(mutex_) = 0;
  std::deque<ChangeSet> history_ HANSA_GUARDED_BY(mutex_);
  Revision before_ HANSA_GUARDED_BY(mutex_) = 0;  // The history starts after this revision.
  Revision newest_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::meta
