#include "extensions/push_mirror/state/backlog.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/every.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/reachability.h"
#include "catalog/query/repository_kind.h"

namespace hansa::push_mirror {
namespace {

constexpr std::size_t keys_per_batch = 500;
constexpr io::Duration idle_feed_wait = std::chrono::minutes(1);
constexpr io::Duration pause_after_failed_scan = std::chrono::seconds(1);
constexpr io::Duration catch_up_timeout = std::chrono::seconds(20);
constexpr io::Duration catch_up_poll = std::chrono::milliseconds(5);

jobs::FeedConsumer::Wanted keys_of_rule(const std::string& rule) {
  return [own = rule_key(rule), items = items_prefix(rule)](std::string_view key) {
    const catalog::KeyKind kind = catalog::split_key(key).kind;
    return kind == catalog::KeyKind::tag || kind == catalog::KeyKind::manifest ||
           kind == catalog::KeyKind::repository_kind || key == own ||
           key == catalog::key_name::push_mirror_role_change || key.starts_with(items);
  };
}

std::size_t hash_of(const ItemId& id) {
  return std::hash<std::string>{}(oci::to_string(id.reference));
}

bool is_problem(State state) {
  return state == State::failed || state == State::conflict;
}

// Adds a tag, and the attachments that may have become selected with it.
Result<void> add_changed_tag(catalog::Snapshot& view, ItemReader& reader, const ItemId& id, std::set<ItemId>& items) {
  items.insert(id);
  HANSA_TRY(const auto tagged, view.tag(id.repository, *id.tag()));
  if (!tagged) return {};
  HANSA_TRY(const auto attached, reader.attachments_of(id.repository, tagged->manifest.digest));
  items.insert(attached.begin(), attached.end());
  return {};
}

// Adds the attachments of a deleted manifest and of its parts, which may no longer have a tag above them. Fails with
// ErrorCode::not_found if its parts are unknown, or if the deletion hides tags without a change of their keys (H13).
Result<void> add_former_attachments(catalog::Snapshot& view, ItemReader& reader, const oci::RepositoryName& repository,
                                    const oci::Digest& digest, std::set<ItemId>& items) {
  HANSA_TRY(const catalog::Revision tombstone, view.mod_of(catalog::keys::tombstone(repository, digest)));
  HANSA_TRY(const auto references, view.references(repository, digest));
  HANSA_TRY(const bool hides_tags, catalog::Reachability(view).has_tag_record(repository, digest));
  if (tombstone == 0 || !references || hides_tags) {
    return make_error(ErrorCode::not_found, "the items that depended on the deleted manifest are unknown");
  }
  std::vector<oci::Digest> parts = references->children;
  HANSA_TRY(const auto attached, catalog::attachments_of(view, repository, digest));
  for (const auto& [manifest, tag] : attached) {
    items.insert({repository, tag ? oci::Reference(*tag) : oci::Reference(manifest)});
    parts.push_back(manifest);
  }
  for (const oci::Digest& part : parts) {
    HANSA_TRY(const auto further, reader.attachments_of(repository, part));
    items.insert(further.begin(), further.end());
  }
  return {};
}

// Adds a manifest, which may be a referrer, and the images that have waited for it as a child.
Result<void> add_changed_manifest(catalog::Snapshot& view, ItemReader& reader, const ItemId& id,
                                  std::set<ItemId>& items) {
  const auto& digest = std::get<oci::Digest>(id.reference);
  HANSA_TRY(const auto manifest, view.manifest(id.repository, digest));
  if (!manifest) HANSA_RETURN_IF_ERROR(add_former_attachments(view, reader, id.repository, digest, items));
  items.insert(id);
  HANSA_TRY(const auto parents,
            catalog::Reachability(view).indexes_of(id.repository, digest, catalog::max_examined_owners));
  if (parents.empty()) return {};
  for (const oci::Digest& parent : parents) items.insert({id.repository, parent});
  HANSA_TRY(const auto tags, reader.tags_above(id.repository, digest));
  for (const oci::Tag& tag : tags) HANSA_RETURN_IF_ERROR(add_changed_tag(view, reader, {id.repository, tag}, items));
  return {};
}

}  // namespace

struct Backlog::Changes {
  std::set<ItemId> items;
  std::set<oci::RepositoryName> repositories;  // Those in which any item may have changed.
};

Backlog::Backlog(const Rule& rule, std::size_t max_pending)
    : rule_(rule), max_pending_(max_pending), feed_(rule.ports.store, keys_of_rule(rule.settings.name)) {}

io::Task<void> Backlog::follow() {
  const io::OnFailure on_failure{rule_.ports.log, LogLevel::warn, "failed to read the backlog of a push mirror"};
  while (on_failure.report(feed_.start(std::nullopt))) {
    if (!co_await io::sleep_for(pause_after_failed_scan)) co_return;
  }
  while (true) {
    if (!next_to_scan()) {
      if (!co_await feed_.wait(idle_feed_wait)) co_return;
    }
    const auto processed = co_await process_changes();
    if (processed) continue;
    on_failure.report(processed);
    if (!co_await io::sleep_for(pause_after_failed_scan)) co_return;
  }
}

Result<Backlog::Changes> Backlog::changes_of(catalog::Snapshot& view, const std::vector<std::string>& keys) const {
  ItemReader reader(view, rule_);
  const std::string prefix = items_prefix(rule_.settings.name);
  Changes changes;
  for (const std::string_view key : std::set<std::string_view>(keys.begin(), keys.end())) {
    if (key.starts_with(prefix)) {
      HANSA_TRY(ItemId id, parse_item_key(key.substr(prefix.size())));
      changes.items.insert(std::move(id));
    }
    const catalog::KeyParts parts = catalog::split_key(key);
    const auto name = oci::RepositoryName::parse(parts.repository);
    if (name && parts.kind == catalog::KeyKind::repository_kind && rule_.destination(*name)) {
      HANSA_TRY(const auto kind, catalog::kind_record(view, *name));
      HANSA_TRY(const bool has_items,
                catalog::has_records(view, items_prefix(rule_.settings.name) + name->text() + ":"));
      if (kind.record.converted || has_items) changes.repositories.insert(*name);
    }
    const auto reference = oci::parse_reference(parts.rest);
    if (!name || !reference || !rule_.destination(*name) || changes.repositories.contains(*name)) continue;
    const ItemId id{*name, *reference};
    const auto add = id.tag() != nullptr ? add_changed_tag : add_changed_manifest;
    if (!add(view, reader, id, changes.items)) changes.repositories.insert(*name);
    if (id.tag() != nullptr) continue;
    const MutexLock lock(mutex_);
    if (const auto found = deleted_referrers_.find(id); found != deleted_referrers_.end()) {
      for (const oci::Reference& referrer : found->second) changes.items.insert({*name, referrer});
    }
  }
  return changes;
}

io::Task<Result<void>> Backlog::process_changes() {
  const jobs::FeedBatch batch = feed_.peek(keys_per_batch);
  HANSA_CO_TRY(const auto epoch, read_rule_record(rule_));
  Changes changes;
  const catalog::Stored<RuleRecord> previous = std::exchange(epoch_, {.record = epoch.record, .create = UINT64_MAX});
  if (batch.rescan || epoch.create != previous.create) {
    HANSA_CO_TRY(changes.repositories, co_await list_repositories(rule_));
    const MutexLock lock(mutex_);
    for (const auto& [name, hashes] : replicated_) changes.repositories.insert(name);
    for (const auto& [name, tags] : omitted_) changes.repositories.insert(name);
    for (const auto& [name, deferred] : deferred_) changes.repositories.insert(name);
    for (const auto& [id, entry] : entries_) changes.repositories.insert(id.repository);
  } else {
    const auto read = [&](catalog::Snapshot& view) { return changes_of(view, batch.keys); };
    HANSA_CO_TRY(changes, co_await rule_.ports.catalog.read(catalog::Freshness::local, io::Pool::metadata, read));
  }
  HANSA_CO_RETURN_IF_ERROR(
      co_await read_items(rule_, changes.items, [this](std::vector<Item> items) -> io::Task<Result<void>> {
        for (const Item& item : items) {
          if (update(item)) announce(item.id, true);
        }
        co_return {};
      }));

  // The epoch is recorded last, so that a failure above makes the next call scan everything.
  epoch_.create = epoch.create;
  {
    const MutexLock lock(mutex_);
    for (const oci::RepositoryName& name : changes.repositories) {
      if (unscanned_.insert(name).second) scan_queue_.push_back(name);
    }
    if (!first_scan_end_) first_scan_end_ = scan_queue_.size();
  }
  feed_.acknowledge(batch);
  // The feed is read between two repositories. It would otherwise overflow during a long scan and ask for another one.
  const std::optional<oci::RepositoryName> next = next_to_scan();
  if (next && batch.keys.size() < keys_per_batch) HANSA_CO_RETURN_IF_ERROR(co_await scan(*next));
  co_return {};
}

std::optional<oci::RepositoryName> Backlog::next_to_scan() const {
  const MutexLock lock(mutex_);
  if (!scan_queue_.empty()) return scan_queue_.front();
  if (deferred_.empty() || pending_ >= max_pending_) return std::nullopt;
  return deferred_.begin()->first;
}

io::Task<Result<void>> Backlog::scan(const oci::RepositoryName& repository) {
  HANSA_CO_TRY(std::set<ItemId> ids, co_await list_items(rule_, repository));
  bool defers = false;
  {
    const MutexLock lock(mutex_);
    auto entry = entries_.lower_bound({repository, oci::Tag()});
    defers = pending_ >= max_pending_;
    for (; entry != entries_.end() && entry->first.repository == repository; ++entry) ids.insert(entry->first);
  }
  std::unordered_set<std::size_t> replicated;
  OmittedTags omitted;
  Deferred deferred;
  const auto has_entry = [this](const ItemId& id) {
    const MutexLock lock(mutex_);
    return entries_.contains(id);
  };
  std::vector<const ItemId*> work;
  const auto read = co_await read_items(rule_, ids, [&](std::vector<Item> items) -> io::Task<Result<void>> {
    for (const Item& item : items) {
      if (defers && item.state == State::pending && !has_entry(item.id)) {
        deferred.hashes.insert(hash_of(item.id));
        deferred.since_ms = std::min(deferred.since_ms, entry_of(item).since_ms);
        continue;
      }
      if (update(item)) work.push_back(&*ids.find(item.id));
      if (item.state == State::replicated) replicated.insert(hash_of(item.id));
      if (item.omitted) omitted[*item.omitted].insert(hash_of(item.id));
    }
    co_return {};
  });
  // The pages are in the order of names. A worker that got them one by one would send new tags before older ones.
  for (const ItemId* id : work) announce(*id, false);
  if (!read) co_return read;
  const MutexLock lock(mutex_);
  replicated_.erase(repository);
  if (!replicated.empty()) replicated_.emplace(repository, std::move(replicated));
  omitted_.erase(repository);
  if (!omitted.empty()) omitted_.emplace(repository, std::move(omitted));
  deferred_.erase(repository);
  if (!deferred.hashes.empty()) deferred_.emplace(repository, std::move(deferred));
  if (unscanned_.erase(repository) != 0) {
    scan_queue_.pop_front();
    ++finished_scans_;
  }
  co_return {};
}

void Backlog::track_deleted_referrer(const Item& item) {
  if (item.id.tag() != nullptr) return;
  if (const auto known = subject_of_deleted_.extract(item.id)) {
    const auto others = deleted_referrers_.find({item.id.repository, known.mapped()});
    others->second.erase(item.id.reference);
    if (others->second.empty()) deleted_referrers_.erase(others);
  }
  if (item.local || !item.subject || !item.subject_exists) return;
  subject_of_deleted_.emplace(item.id, *item.subject);
  deleted_referrers_[{item.id.repository, *item.subject}].insert(item.id.reference);
}

Backlog::Entry Backlog::entry_of(const Item& item) const {
  Entry entry{
      .state = item.state, .pushed = item.pushed(), .last_synced = item.record.last_synced, .since_ms = rule_.now_ms()};
  if (item.local) entry.order = item.local->order;
  if (item.local) entry.manifests = item.local->manifests;
  if (item.local && (item.record.last_synced != item.value() || item.record.source_push != item.pushed())) {
    entry.since_ms = std::max(item.local->pushed_ms, epoch_.record.started_ms);
  }
  if (item.record.since_ms != 0) entry.since_ms = std::min(entry.since_ms, item.record.since_ms);
  return entry;
}

// Takes the item out of the counts of those that are pending or omitted.
void Backlog::uncount(const ItemId& id) {
  if (const auto tags = omitted_.find(id.repository); tags != omitted_.end()) {
    for (auto& [reason, hashes] : tags->second) hashes.erase(hash_of(id));
    std::erase_if(tags->second, [](const auto& entry) { return entry.second.empty(); });
    if (tags->second.empty()) omitted_.erase(tags);
  }
  if (const auto old = entries_.find(id); old != entries_.end() && old->second.state == State::pending) --pending_;
  const auto deferred = deferred_.find(id.repository);
  if (deferred == deferred_.end()) return;
  deferred->second.hashes.erase(hash_of(id));
  if (deferred->second.hashes.empty()) deferred_.erase(deferred);
}

bool Backlog::update(const Item& item) {
  Entry entry = entry_of(item);
  bool needs_work = true;
  const MutexLock lock(mutex_);
  track_deleted_referrer(item);
  uncount(item.id);
  if (item.omitted) omitted_[item.id.repository][*item.omitted].insert(hash_of(item.id));
  if (item.state == State::pending) ++pending_;
  if (item.state == State::replicated) {
    replicated_[item.id.repository].insert(hash_of(item.id));
  } else if (const auto hashes = replicated_.find(item.id.repository); hashes != replicated_.end()) {
    hashes->second.erase(hash_of(item.id));
  }
  if (item.state == State::replicated || item.state == State::kept || item.state == State::ignored) {
    entries_.erase(item.id);
    return false;
  }
  if (const auto found = entries_.find(item.id); found != entries_.end()) {
    const Entry& old = found->second;
    // A tag that is pushed again and again has been waiting since the first of these pushes.
    if (old.last_synced == entry.last_synced) entry.since_ms = std::min(entry.since_ms, old.since_ms);
    needs_work = old.pushed != entry.pushed || old.manifests != entry.manifests ||
                 (old.state != entry.state && !is_problem(entry.state));
  }
  entries_[item.id] = entry;
  return needs_work;
}

void Backlog::announce(const ItemId& id, bool is_fresh) {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(id);
  if (listener_ && found != entries_.end()) listener_(id, found->second, is_fresh);
}

void Backlog::listen(Listener listener) {
  listener_ = std::move(listener);
  if (!listener_) return;
  const MutexLock lock(mutex_);
  for (const auto& [id, entry] : entries_) listener_(id, entry, false);
}

// This needs no ordering with follow(). If follow() overwrites the entry with an older state, the feed still has the
// newer change, and follow() reads the item again.
Result<State> Backlog::reread(const ItemId& id) {
  HANSA_TRY(const Item item, read_item(rule_, id));
  if (update(item)) announce(id, true);
  return item.state;
}

io::Task<Result<void>> Backlog::catch_up() {
  HANSA_CO_RETURN_IF_ERROR(co_await rule_.ports.catalog.barrier());
  HANSA_CO_TRY(const catalog::Revision newest, rule_.ports.catalog.read(&catalog::Snapshot::mod_of, meta::head_key));
  const io::MonotonicTime deadline = rule_.ports.clock.monotonic() + catch_up_timeout;
  std::optional<std::uint64_t> needed_scans;  // Scans that are requested later do not prolong the wait.
  const auto is_scanned = [this, &needed_scans] {
    const MutexLock lock(mutex_);
    if (!first_scan_end_) return false;
    if (!needed_scans) needed_scans = finished_scans_ + scan_queue_.size();
    return finished_scans_ >= *needed_scans;
  };
  // The feed is asked first, because a change that it has processed may have left a repository to scan.
  while (!feed_.has_processed(newest) || !is_scanned()) {
    if (rule_.ports.clock.monotonic() > deadline) {
      co_return make_error(ErrorCode::unavailable, "this node is still reading the tags of the push mirror " +
                                                       rule_.settings.name + "; try again later");
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(catch_up_poll));
  }
  co_return {};
}

std::optional<Summary> Backlog::summary(std::string_view name_space) const {
  const std::int64_t now_ms = rule_.now_ms();
  const MutexLock lock(mutex_);
  if (!first_scan_end_ || finished_scans_ < *first_scan_end_) return std::nullopt;
  Summary summary;
  for (const auto& [name, hashes] : replicated_) {
    if (is_within(name_space, name)) summary.local_items += hashes.size();
  }
  summary.counts[State::replicated] = summary.local_items;
  for (const auto& [name, tags] : omitted_) {
    if (!is_within(name_space, name)) continue;
    for (const auto& [reason, hashes] : tags) summary.omitted[reason] += hashes.size();
  }
  for (const auto& [name, deferred] : deferred_) {
    if (!is_within(name_space, name)) continue;
    summary.counts[State::pending] += deferred.hashes.size();
    summary.local_items += deferred.hashes.size();
    summary.lag_seconds = std::max({summary.lag_seconds, (now_ms - deferred.since_ms) / 1000, std::int64_t{1}});
  }
  for (const auto& [id, entry] : entries_) {
    if (!is_within(name_space, id.repository)) continue;
    ++summary.counts[entry.state];
    if (entry.pushed != 0) ++summary.local_items;
    if (entry.state == State::skipped || entry.state < State::kept) continue;
    summary.lag_seconds = std::max({summary.lag_seconds, (now_ms - entry.since_ms) / 1000, std::int64_t{1}});
  }
  return summary;
}

std::vector<ItemId> Backlog::find_in(const oci::RepositoryName& repository, bool (*wanted)(const Entry&)) const {
  std::vector<ItemId> ids;
  const MutexLock lock(mutex_);
  auto entry = entries_.lower_bound({repository, oci::Tag()});
  for (; entry != entries_.end() && entry->first.repository == repository; ++entry) {
    if (wanted(entry->second)) ids.push_back(entry->first);
  }
  return ids;
}

std::vector<ItemId> Backlog::find(const std::function<bool(const ItemId&, const Entry&)>& wanted,
                                  std::size_t limit) const {
  std::vector<ItemId> ids;
  const MutexLock lock(mutex_);
  for (auto entry = entries_.begin(); entry != entries_.end() && ids.size() < limit; ++entry) {
    if (wanted(entry->first, entry->second)) ids.push_back(entry->first);
  }
  return ids;
}

std::vector<std::pair<ItemId, Backlog::Entry>> Backlog::problems() const {
  std::vector<std::pair<ItemId, Entry>> found;
  const MutexLock lock(mutex_);
  for (const auto& [id, entry] : entries_) {
    if (is_problem(entry.state)) found.emplace_back(id, entry);
  }
  return found;
}

}  // namespace hansa::push_mirror
