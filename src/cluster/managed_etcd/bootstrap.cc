#include "cluster/managed_etcd/bootstrap.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "catalog/records/backup_records.h"
#include "catalog/records/records.h"
#include "store/meta/etcd/rules.h"
#include "store/meta/leased_keys.h"

namespace hansa::managed_etcd {
namespace {

constexpr std::size_t batch_records = 100;
constexpr std::size_t batch_bytes = 512 * 1024;
constexpr io::Duration batch_deadline = std::chrono::seconds(10);
constexpr std::string_view tag_prefix = "tag/";
constexpr std::string_view expired_prefix = "expired/";

// Returns the value to store in the cluster. Revisions inside a record refer to the old store, so they are reset.
Result<std::string> migrated_value(const meta::KeyValue& record) {
  using enum catalog::KeyKind;
  const catalog::KeyKind kind = catalog::split_key(record.key).kind;
  if (kind == tick) {
    HANSA_TRY(auto clock, catalog::decode_tick(record.value));
    clock.past.clear();
    return catalog::encode(clock);
  }
  if (kind == manifest) {
    HANSA_TRY(auto image, catalog::decode_manifest(record.value));
    if (image.pushed_mod <= catalog::restored_revision) return record.value;
    image.pushed_mod = 0;
    return catalog::encode(image);
  }
  if (kind == tombstone) {
    HANSA_TRY(auto tombstone, catalog::decode_tombstone(record.value));
    tombstone.deleted_mod = tombstone.manifest.pushed_mod = 0;
    return catalog::encode(tombstone);
  }
  if (kind == catalog::KeyKind::tag || record.key.starts_with(expired_prefix)) {
    HANSA_TRY(auto tag, catalog::decode_tag(record.value));
    if (tag.pushed_mod == catalog::restored_revision) return record.value;
    // If an expired tag is restored, it must rank as older than the tags that never expired.
    tag.pushed_mod = kind == catalog::KeyKind::tag ? 0 : 1;
    return catalog::encode(tag);
  }
  return record.value;
}

class RecordCopier {
 public:
  RecordCopier(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix)
      : from_(from), to_(to), prefix_(std::move(prefix)) {}
  // Writes the RestoreRecord, which all later batches compare, and removes all other records.
  io::Task<Result<void>> begin_restore(std::string record);
  io::Task<Result<void>> end_restore();
  io::Task<Result<void>> copy_all_except_tags();
  io::Task<Result<void>> tags();
  std::uint64_t copied() const { return copied_; }

 private:
  struct VisibleTag {
    meta::Revision pushed = 0;
    std::string key;
    auto operator<=>(const VisibleTag&) const = default;
  };
  struct RepositoryTags {
    std::string repository;
    std::vector<VisibleTag> tags;
    std::size_t copied = 0;
  };
  Result<std::vector<VisibleTag>> next_tags(std::optional<std::string>& after);
  io::Task<Result<meta::Revision>> commit(meta::Commit batch);
  io::Task<Result<void>> put(std::vector<meta::Put> records);
  io::Task<Result<void>> put_tags(std::vector<std::string> keys);
  io::Task<Result<void>> put_interleaved(std::vector<RepositoryTags> group);
  static Result<bool> is_visible(meta::Snapshot& view, const meta::KeyValue& record, const catalog::TagRecord& tag);

  meta::MetadataStore& from_;
  meta::etcd::Channel& to_;
  const std::string prefix_;
  std::uint64_t copied_ = 0;
  std::uint64_t batches_ = 0;
  meta::Revision restore_mod_ = 0;
};

// REQUIRES: the batch compares each key that it deletes, other than the RestoreRecord.
io::Task<Result<meta::Revision>> RecordCopier::commit(meta::Commit batch) {
  batch.operation = fmt::format("take-over-{}", batches_++);
  if (restore_mod_ != 0) batch.compares.push_back({.key = std::string(catalog::restore_key), .equals = restore_mod_});
  const auto request = meta::etcd::to_transaction(batch, prefix_, nullptr);
  HANSA_CO_TRY(const auto reply, co_await to_.txn(request, batch_deadline));
  if (!reply.succeeded) co_return make_error(ErrorCode::conflict, "another program writes to etcd under " + prefix_);
  co_return reply.header.revision;
}

io::Task<Result<void>> RecordCopier::put(std::vector<meta::Put> records) {
  if (records.empty()) co_return Result<void>{};
  meta::Commit batch;
  copied_ += records.size();
  batch.puts = std::move(records);
  HANSA_CO_CHECK(co_await commit(std::move(batch)));
  co_return Result<void>{};
}

io::Task<Result<void>> RecordCopier::begin_restore(std::string record) {
  meta::Commit first;
  first.puts.push_back({.key = std::string(catalog::restore_key), .value = std::move(record)});
  HANSA_CO_TRY(restore_mod_, co_await commit(std::move(first)));
  const meta::etcd::RangeRequest next{
      .key = prefix_, .end = meta::etcd::prefix_end(prefix_), .limit = batch_records, .keys_only = true};
  while (true) {
    HANSA_CO_TRY(const auto page, co_await to_.range(next, batch_deadline));
    meta::Commit removal;
    for (const meta::KeyValue& found : page.values) {
      const std::string key = found.key.substr(prefix_.size());
      if (key == meta::head_key || key == catalog::restore_key) continue;
      removal.compares.push_back({.key = key, .equals = found.mod});
      removal.deletes.push_back(key);
    }
    if (removal.deletes.empty()) co_return Result<void>{};
    HANSA_CO_CHECK(co_await commit(std::move(removal)));
  }
}

io::Task<Result<void>> RecordCopier::end_restore() {
  meta::Commit last;
  last.deletes.emplace_back(catalog::restore_key);
  HANSA_CO_CHECK(co_await commit(std::move(last)));
  co_return Result<void>{};
}

io::Task<Result<void>> RecordCopier::copy_all_except_tags() {
  std::string after;
  while (true) {
    std::vector<meta::KeyValue> page;
    {
      HANSA_CO_TRY(const auto view, from_.snapshot());
      HANSA_CO_TRY(page, view->range("", after, batch_records));
    }
    if (page.empty()) co_return Result<void>{};
    std::vector<meta::Put> batch;
    std::size_t bytes = 0;
    for (const auto& record : page) {
      if (!batch.empty() && bytes + record.value.size() > batch_bytes) break;
      after = record.key;
      const bool is_tag = record.key.starts_with(tag_prefix);
      if (is_tag || record.key == meta::head_key || record.key == catalog::restore_key) continue;
      if (meta::is_leased_key(record.key)) continue;
      HANSA_CO_TRY(auto value, migrated_value(record));
      bytes += record.key.size() + value.size();
      batch.push_back({.key = record.key, .value = std::move(value), .lease = 0});
    }
    HANSA_CO_CHECK(co_await put(std::move(batch)));
  }
}

// A tag of a manifest that was deleted and pushed again is invisible. Copying it after the manifest would make it
// visible again (P8).
Result<bool> RecordCopier::is_visible(meta::Snapshot& view, const meta::KeyValue& record,
                                      const catalog::TagRecord& tag) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(catalog::split_key(record.key).repository));
  HANSA_TRY(const auto manifest, view.get(catalog::keys::manifest(name, tag.digest)));
  return manifest != nullptr && manifest->create <= record.mod;
}

// Returns the visible tags of the next page and advances `after`, which is empty after the last page.
Result<std::vector<RecordCopier::VisibleTag>> RecordCopier::next_tags(std::optional<std::string>& after) {
  HANSA_TRY(const auto view, from_.snapshot());
  HANSA_TRY(const auto page, view->range(tag_prefix, *after, batch_records));
  std::vector<VisibleTag> out;
  for (const auto& record : page) {
    HANSA_TRY(const auto tag, catalog::decode_tag(record.value));
    HANSA_TRY(const bool visible, is_visible(*view, record, tag));
    if (visible) out.push_back({.pushed = tag.pushed_at(record.mod), .key = record.key});
  }
  after = page.empty() ? std::nullopt : std::optional(page.back().key);
  return out;
}

io::Task<Result<void>> RecordCopier::tags() {
  std::optional<std::string> after = "";
  std::vector<RepositoryTags> group;
  while (after) {
    HANSA_CO_TRY(auto page, next_tags(after));
    std::vector<std::string> ranked;  // A restore has given them a rank, so they need no revisions of their own.
    for (VisibleTag& tag : page) {
      if (tag.pushed == catalog::restored_revision) {
        ranked.push_back(std::move(tag.key));
        continue;
      }
      const std::string_view repository = catalog::split_key(tag.key).repository;
      if (group.empty() || group.back().repository != repository) {
        if (group.size() == batch_records) HANSA_CO_CHECK(co_await put_interleaved(std::exchange(group, {})));
        group.push_back({.repository = std::string(repository), .tags = {}});
      }
      group.back().tags.push_back(std::move(tag));
    }
    HANSA_CO_CHECK(co_await put_tags(std::move(ranked)));
  }
  co_return co_await put_interleaved(std::move(group));
}

// Each batch holds one tag per repository, so that retention can rank the tags of a repository by revision.
io::Task<Result<void>> RecordCopier::put_interleaved(std::vector<RepositoryTags> group) {
  for (RepositoryTags& entry : group) {
    std::ranges::sort(entry.tags);
    while (entry.tags.size() - entry.copied > ranked_tags) {
      const std::size_t count = std::min(entry.tags.size() - entry.copied - ranked_tags, batch_records);
      std::vector<std::string> keys;
      for (std::size_t i = 0; i < count; ++i) keys.push_back(entry.tags[entry.copied++].key);
      HANSA_CO_CHECK(co_await put_tags(std::move(keys)));
    }
  }
  while (true) {
    std::vector<std::string> keys;
    for (RepositoryTags& entry : group) {
      if (entry.copied < entry.tags.size()) keys.push_back(entry.tags[entry.copied++].key);
    }
    if (keys.empty()) co_return Result<void>{};
    HANSA_CO_CHECK(co_await put_tags(std::move(keys)));
  }
}

io::Task<Result<void>> RecordCopier::put_tags(std::vector<std::string> keys) {
  std::vector<meta::Put> batch;
  {
    HANSA_CO_TRY(const auto view, from_.snapshot());
    for (const std::string& key : keys) {
      HANSA_CO_TRY(const auto record, view->get(key));
      if (record == nullptr) co_return make_error(ErrorCode::internal, key + " was deleted during the copy");
      HANSA_CO_TRY(auto value, migrated_value(*record));
      batch.push_back({.key = key, .value = std::move(value), .lease = 0});
    }
  }
  co_return co_await put(std::move(batch));
}

// Returns null if `from` is not the result of a restore.
Result<std::unique_ptr<meta::KeyValue>> complete_restore_of(meta::MetadataStore& from) {
  HANSA_TRY(const auto view, from.snapshot());
  HANSA_TRY(auto stored, view->get(catalog::restore_key));
  if (stored == nullptr) return stored;
  HANSA_TRY(const auto restore, catalog::decode_restore(stored->value));
  if (!restore.complete) return catalog::unfinished_restore();
  return stored;
}

}  // namespace

io::Task<Result<void>> check_copy_target(meta::etcd::Channel& to, std::string prefix) {
  const meta::etcd::RangeRequest any{.key = prefix, .end = meta::etcd::prefix_end(prefix), .limit = 1};
  HANSA_CO_TRY(const auto existing, co_await to.range(any, batch_deadline));
  if (existing.count == 0) co_return Result<void>{};
  const meta::etcd::RangeRequest restore{.key = prefix + std::string(catalog::restore_key), .end = {}};
  HANSA_CO_TRY(const auto unfinished, co_await to.range(restore, batch_deadline));
  if (unfinished.count > 0) co_return Result<void>{};
  co_return make_error(ErrorCode::exists, "etcd already holds another registry's records under " + prefix);
}

io::Task<Result<std::uint64_t>> copy_records(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix) {
  HANSA_CO_TRY(const auto restore, complete_restore_of(from));
  HANSA_CO_CHECK(co_await check_copy_target(to, prefix));
  RecordCopier copy(from, to, std::move(prefix));
  if (restore) HANSA_CO_CHECK(co_await copy.begin_restore(restore->value));
  HANSA_CO_CHECK(co_await copy.copy_all_except_tags());
  HANSA_CO_CHECK(co_await copy.tags());
  if (restore) HANSA_CO_CHECK(co_await copy.end_restore());
  co_return copy.copied();
}

}  // namespace hansa::managed_etcd
