// Backlog knows which items of a rule have not arrived. Every node keeps one, from its view and the feed of changes,
// so the status does not depend on the node that does the work. It stores nothing, and can always be built again.
//
// Thread safety: follow(), listen() and reread() belong to one executor. The other methods may be called on any.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <unordered_set>
#include <utility>
#include <vector>

#include "catalog/jobs/feed_consumer.h"
#include "extensions/push_mirror/state/item_reader.h"

namespace hansa::push_mirror {

// While this many pending items have an entry, a scan only counts those of further repositories.
inline constexpr std::size_t max_pending_entries = 20'000;

struct Summary {
  std::map<State, std::uint64_t> counts;
  std::map<Omission, std::uint64_t> omitted;
  std::uint64_t local_items = 0;  // Those that this site has.
  // Seconds since the oldest change that has not arrived and was not skipped. It is 0 only if there is none.
  std::int64_t lag_seconds = 0;

  std::uint64_t of(State state) const { return counts.contains(state) ? counts.at(state) : 0; }
};

class Backlog {
 public:
  // An item that is neither replicated, kept nor ignored.
  struct Entry {
    State state = State::pending;
    catalog::Revision pushed = 0;  // 0 if it was deleted.
    std::uint64_t manifests = 0;
    ItemValue last_synced = {};
    std::int64_t since_ms = 0;  // The Unix time since which the item has been waiting.
    catalog::PushOrder order = {};
  };
  // `is_fresh` is true if the item has just changed, and false if a scan has found it. Fresh items need not wait for a
  // long backlog.
  using Listener = std::function<void(const ItemId& id, const Entry& entry, bool is_fresh)>;

  explicit Backlog(const Rule& rule, std::size_t max_pending = max_pending_entries);  // `rule` must outlive it.

  // Keeps the backlog up to date until the task is cancelled.
  io::Task<void> follow();
  // Calls `listener`, which may be null, for each entry, and from then on whenever an item needs new work.
  void listen(Listener listener);
  // Reads one item again, and returns its state.
  Result<State> reread(const ItemId& id);

  // Waits until the backlog has every commit that was acknowledged before the call. Fails with ErrorCode::unavailable
  // if the metadata store is away or the first scan takes long.
  io::Task<Result<void>> catch_up();
  // Returns nullopt before the end of the first scan.
  // With a namespace, it counts only the items of that one.
  std::optional<Summary> summary(std::string_view name_space = {}) const;
  // Returns at most `limit` of the entries that `wanted` accepts, in their order. Only a pending item may have no
  // entry.
  std::vector<ItemId> find(const std::function<bool(const ItemId&, const Entry&)>& wanted,
                           std::size_t limit = SIZE_MAX) const;
  // Like find(), but reads only the entries of one repository.
  std::vector<ItemId> find_in(const oci::RepositoryName& repository, bool (*wanted)(const Entry&)) const;
  // Returns the entries that have failed or have a conflict.
  std::vector<std::pair<ItemId, Entry>> problems() const;

 private:
  struct Changes;
  // The pending items of a repository that have no entry yet. They get their entries together, so that the worker can
  // send them in the order of their pushes.
  struct Deferred {
    std::unordered_set<std::size_t> hashes;
    std::int64_t since_ms = INT64_MAX;  // That of the oldest.
  };
  io::Task<Result<void>> process_changes();
  Result<Changes> changes_of(catalog::Snapshot& view, const std::vector<std::string>& keys) const;
  io::Task<Result<void>> scan(const oci::RepositoryName& repository);
  std::optional<oci::RepositoryName> next_to_scan() const;
  Entry entry_of(const Item& item) const;
  void uncount(const ItemId& id) HANSA_REQUIRES(mutex_);
  bool update(const Item& item);  // Returns true if the item needs new work.
  void announce(const ItemId& id, bool is_fresh);
  void track_deleted_referrer(const Item& item) HANSA_REQUIRES(mutex_);

  const Rule& rule_;
  const std::size_t max_pending_;
  jobs::FeedConsumer feed_;
  Listener listener_;
  catalog::Stored<RuleRecord> epoch_;  // As of the last scan of everything.
  mutable Mutex mutex_;
  std::optional<std::uint64_t> first_scan_end_ HANSA_GUARDED_BY(mutex_);  // A value of finished_scans_.
  std::map<ItemId, Entry> entries_ HANSA_GUARDED_BY(mutex_);
  std::size_t pending_ HANSA_GUARDED_BY(mutex_) = 0;  // The number of entries in that state.
  std::map<oci::RepositoryName, Deferred> deferred_ HANSA_GUARDED_BY(mutex_);
  std::set<oci::RepositoryName> unscanned_ HANSA_GUARDED_BY(mutex_);  // Any of their items may have changed.
  // The same repositories, the oldest request first, so that a busy repository cannot keep another one waiting.
  std::deque<oci::RepositoryName> scan_queue_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t finished_scans_ HANSA_GUARDED_BY(mutex_) = 0;  // The number of requests that have left the queue.
  // The replicated items are only counted, so a hash of each reference suffices and saves memory.
  std::map<oci::RepositoryName, std::unordered_set<std::size_t>> replicated_ HANSA_GUARDED_BY(mutex_);
  using OmittedTags = std::map<Omission, std::unordered_set<std::size_t>>;
  std::map<oci::RepositoryName, OmittedTags> omitted_ HANSA_GUARDED_BY(mutex_);
  // The deleted referrers that still have a record, by their subject and the reverse. The deletion of the subject makes
  // the record obsolete, and the view no longer connects the two.
  std::map<ItemId, std::set<oci::Reference>> deleted_referrers_ HANSA_GUARDED_BY(mutex_);
  std::map<ItemId, oci::Digest> subject_of_deleted_ HANSA_GUARDED_BY(mutex_);
};

// An empty `name_space` contains every repository.
inline bool is_within(std::string_view name_space, const oci::RepositoryName& repository) {
  return name_space.empty() || auth::namespace_of(repository) == name_space;
}

inline bool is_held(const ItemId& /*id*/, const Backlog::Entry& entry) {
  return entry.state == State::held;
}

}  // namespace hansa::push_mirror
