#include "managed_etcd/bootstrap.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "catalog/records/records.h"
#include "meta/etcd/rules.h"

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
    if (image.pushed_mod == 0) return record.value;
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
  io::Task<Result<void>> put(std::vector<meta::Put> records);
  io::Task<Result<void>> put_tags(std::vector<std::string> keys);
  io::Task<Result<void>> put_interleaved(std::vector<RepositoryTags> group);
  static Result<bool> is_visible(meta::Snapshot& view, const meta::KeyValue& record, const catalog::TagRecord& tag);

  meta::MetadataStore& from_;
  meta::etcd::Channel& to_;
  const std::string prefix_;
  std::uint64_t copied_ = 0;
};

io::Task<Result<void>> RecordCopier::put(std::vector<meta::Put> records) {
  if (records.empty()) co_return Result<void>{};
  const std::size_t count = records.size();
  const meta::Commit batch{
      .operation = "take-over-" + std::to_string(copied_), .compares = {}, .puts = std::move(records), .deletes = {}};
  const auto request = meta::etcd::to_transaction(batch, prefix_, nullptr);
  HANSA_CO_TRY(const auto reply, co_await to_.txn(request, batch_deadline));
  if (!reply.succeeded) co_return make_error(ErrorCode::internal, "etcd rejected a batch of copied records");
  copied_ += count;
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
      if (is_tag || record.key == meta::head_key || meta::etcd::is_leased_key(record.key)) continue;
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
    for (VisibleTag& tag : page) {
      const std::string_view repository = catalog::split_key(tag.key).repository;
      if (group.empty() || group.back().repository != repository) {
        if (group.size() == batch_records) HANSA_CO_CHECK(co_await put_interleaved(std::exchange(group, {})));
        group.push_back({.repository = std::string(repository), .tags = {}});
      }
      group.back().tags.push_back(std::move(tag));
    }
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

}  // namespace

io::Task<Result<std::uint64_t>> copy_records(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix) {
  meta::etcd::RangeRequest any{.key = prefix, .end = meta::etcd::prefix_end(prefix), .limit = 1};
  HANSA_CO_TRY(const auto existing, co_await to.range(any, batch_deadline));
  if (existing.count > 0) {
    co_return make_error(ErrorCode::exists, "etcd already holds another registry's records under " + prefix);
  }
  RecordCopier copy(from, to, std::move(prefix));
  HANSA_CO_CHECK(co_await copy.copy_all_except_tags());
  HANSA_CO_CHECK(co_await copy.tags());
  co_return copy.copied();
}

}  // namespace hansa::managed_etcd
