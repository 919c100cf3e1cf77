// Lru is a map that orders its entries by their last use and adds up their weights, which are usually bytes. Its owner
// decides what to evict. LruCache adds a lock and limits.
//
// Thread safety: none for Lru. All methods of LruCache may be called concurrently.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <list>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/memory_limit.h"
#include "base/mutex.h"

namespace hansa {

// A pointer or reference to a value is valid until that entry is removed or replaced.
template <class Key, class Value>
class Lru {
 public:
  Lru() = default;
  Lru(const Lru&) = delete;
  Lru& operator=(const Lru&) = delete;

  std::size_t size() const { return entries_.size(); }
  std::uint64_t weight() const { return weight_; }

  // Returns the value, or null, without changing the order.
  const Value* peek(const Key& key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : &found->second.value;
  }
  // Returns the value, or null, and makes it the most recently used.
  Value* use(const Key& key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return nullptr;
    oldest_first_.splice(oldest_first_.end(), oldest_first_, found->second.place);
    return &found->second.value;
  }
  // Adds the most recently used entry. Returns the value that it replaces.
  std::optional<Value> put(Key key, Value value, std::uint64_t weight) {
    std::optional<Value> replaced = take(key);
    const auto entry = entries_.emplace(std::move(key), Entry{std::move(value), weight, {}}).first;
    entry->second.place = oldest_first_.insert(oldest_first_.end(), &entry->first);
    weight_ += weight;
    return replaced;
  }
  // Removes the entry and returns its value.
  std::optional<Value> take(const Key& key) {
    auto entry = entries_.extract(key);
    if (!entry) return std::nullopt;
    oldest_first_.erase(entry.mapped().place);
    weight_ -= entry.mapped().weight;
    return std::move(entry.mapped().value);
  }
  // REQUIRES for these two: size() > 0.
  const Value& oldest() const { return *peek(*oldest_first_.front()); }
  Value take_oldest() { return *take(*oldest_first_.front()); }
  // Calls `visit` with each value, in no particular order.
  void for_each(auto visit) {
    for (auto& [key, entry] : entries_) visit(entry.value);
  }

 private:
  struct Entry {
    Value value;
    std::uint64_t weight;
    typename std::list<const Key*>::iterator place;
  };
  std::unordered_map<Key, Entry> entries_;
  std::list<const Key*> oldest_first_;  // Points to the keys in entries_.
  std::uint64_t weight_ = 0;
};

struct LruLimits {
  std::uint64_t weight = 0;
  std::size_t entries = std::numeric_limits<std::size_t>::max();
  bool keep_oversized = false;  // An entry that alone exceeds `weight` evicts all others. Otherwise it is not kept.
};

// An evicted value stays alive while callers use it. No value is destroyed under the lock, because closing a large file
// takes long.
template <class Key, class T>
class LruCache {
 public:
  // The limits shrink with the memory limit of the process.
  explicit LruCache(LruLimits limits)
      : limits_{cache_size_within_limit(limits.weight), cache_size_within_limit(limits.entries),
                limits.keep_oversized} {}

  // Returns null if there is no entry.
  std::shared_ptr<T> find(const Key& key) {
    const MutexLock guard(mutex_);
    const std::shared_ptr<T>* found = entries_.use(key);
    return found == nullptr ? nullptr : *found;
  }
  // Replaces any entry with the same key, and evicts the least recently used entries beyond the limits.
  void put(Key key, std::shared_ptr<T> value, std::uint64_t weight) {
    if (weight > limits_.weight && !limits_.keep_oversized) return drop(key);
    std::vector<std::shared_ptr<T>> removed;
    const MutexLock guard(mutex_);
    if (auto replaced = entries_.put(std::move(key), std::move(value), weight)) removed.push_back(*std::move(replaced));
    while (entries_.size() > limits_.entries || (entries_.weight() > limits_.weight && entries_.size() > 1)) {
      removed.push_back(entries_.take_oldest());
    }
  }
  void drop(const Key& key) {
    std::optional<std::shared_ptr<T>> removed;
    const MutexLock guard(mutex_);
    removed = entries_.take(key);
  }
  std::uint64_t weight() const {
    const MutexLock guard(mutex_);
    return entries_.weight();
  }

 private:
  const LruLimits limits_;
  mutable Mutex mutex_;
  Lru<Key, std::shared_ptr<T>> entries_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa
