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

// As the cluster is to have it. The revisions in a record are those of the old store, and say nothing in the new one.
Result<std::string> value_of(const meta::KeyValue& record) {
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
    tombstone.buried_mod = tombstone.was.pushed_mod = 0;
    return catalog::encode(tombstone);
  }
  if (kind == catalog::KeyKind::tag || record.key.starts_with(expired_prefix)) {
    HANSA_TRY(auto tag, catalog::decode_tag(record.value));
    // What is put back is older than what was never gone.
    tag.pushed_mod = kind == catalog::KeyKind::tag ? 0 : 1;
    return catalog::encode(tag);
  }
  return record.value;
}

class Copy {
 public:
  Copy(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix)
      : from_(from), to_(to), prefix_(std::move(prefix)) {}
  io::Task<Result<void>> all_but_tags();
  io::Task<Result<void>> tags();
  std::uint64_t copied() const { return copied_; }

 private:
  struct SeenTag {
    meta::Revision pushed = 0;
    std::string key;
    auto operator<=>(const SeenTag&) const = default;
  };
  struct TagsOfOne {
    std::string repository;
    std::vector<SeenTag> tags;
    std::size_t copied = 0;
  };
  Result<std::vector<SeenTag>> next_tags(std::optional<std::string>& after);
  io::Task<Result<void>> put(std::vector<meta::Put> records);
  io::Task<Result<void>> put_tags(std::vector<std::string> keys);
  io::Task<Result<void>> put_side_by_side(std::vector<TagsOfOne> group);
  static Result<bool> is_seen(meta::Snapshot& view, const meta::KeyValue& record, const catalog::TagRecord& tag);

  meta::MetadataStore& from_;
  meta::etcd::Channel& to_;
  const std::string prefix_;
  std::uint64_t copied_ = 0;
};

io::Task<Result<void>> Copy::put(std::vector<meta::Put> records) {
  if (records.empty()) co_return Result<void>{};
  const std::size_t count = records.size();
  const meta::Commit batch{
      .operation = "take-over-" + std::to_string(copied_), .compares = {}, .puts = std::move(records), .deletes = {}};
  const auto request = meta::etcd::to_transaction(batch, prefix_, nullptr);
  HANSA_CO_TRY(const auto reply, co_await to_.txn(request, batch_deadline));
  if (!reply.succeeded) co_return make_error(ErrorCode::internal, "etcd refused to take over records");
  copied_ += count;
  co_return Result<void>{};
}

io::Task<Result<void>> Copy::all_but_tags() {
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
      const bool later = record.key.starts_with(tag_prefix);
      if (later || record.key == meta::head_key || meta::etcd::is_leased_key(record.key)) continue;
      HANSA_CO_TRY(auto value, value_of(record));
      bytes += record.key.size() + value.size();
      batch.push_back({.key = record.key, .value = std::move(value), .lease = 0});
    }
    HANSA_CO_CHECK(co_await put(std::move(batch)));
  }
}

// Not what a manifest that was deleted and pushed again left behind: copied after it, it would be seen once more (P8).
Result<bool> Copy::is_seen(meta::Snapshot& view, const meta::KeyValue& record, const catalog::TagRecord& tag) {
  HANSA_TRY(const auto name, oci::RepositoryName::parse(catalog::split_key(record.key).repository));
  HANSA_TRY(const auto manifest, view.get(catalog::keys::manifest(name, tag.digest)));
  return manifest != nullptr && manifest->create <= record.mod;
}

// Of the next page those that clients see; `after` moves on, and is empty after the last.
Result<std::vector<Copy::SeenTag>> Copy::next_tags(std::optional<std::string>& after) {
  HANSA_TRY(const auto view, from_.snapshot());
  HANSA_TRY(const auto page, view->range(tag_prefix, *after, batch_records));
  std::vector<SeenTag> out;
  for (const auto& record : page) {
    HANSA_TRY(const auto tag, catalog::decode_tag(record.value));
    HANSA_TRY(const bool seen, is_seen(*view, record, tag));
    if (seen) out.push_back({.pushed = tag.pushed_at(record.mod), .key = record.key});
  }
  after = page.empty() ? std::nullopt : std::optional(page.back().key);
  return out;
}

io::Task<Result<void>> Copy::tags() {
  std::optional<std::string> after = "";
  std::vector<TagsOfOne> group;
  while (after) {
    HANSA_CO_TRY(auto page, next_tags(after));
    for (SeenTag& tag : page) {
      const std::string_view repository = catalog::split_key(tag.key).repository;
      if (group.empty() || group.back().repository != repository) {
        if (group.size() == batch_records) HANSA_CO_CHECK(co_await put_side_by_side(std::exchange(group, {})));
        group.push_back({.repository = std::string(repository), .tags = {}});
      }
      group.back().tags.push_back(std::move(tag));
    }
  }
  co_return co_await put_side_by_side(std::move(group));
}

// One of each repository at a time, so that retention can tell them apart by their revisions.
io::Task<Result<void>> Copy::put_side_by_side(std::vector<TagsOfOne> group) {
  for (TagsOfOne& one : group) {
    std::ranges::sort(one.tags);
    while (one.tags.size() - one.copied > ranked_tags) {
      const std::size_t count = std::min(one.tags.size() - one.copied - ranked_tags, batch_records);
      std::vector<std::string> keys;
      for (std::size_t i = 0; i < count; ++i) keys.push_back(one.tags[one.copied++].key);
      HANSA_CO_CHECK(co_await put_tags(std::move(keys)));
    }
  }
  while (true) {
    std::vector<std::string> keys;
    for (TagsOfOne& one : group) {
      if (one.copied < one.tags.size()) keys.push_back(one.tags[one.copied++].key);
    }
    if (keys.empty()) co_return Result<void>{};
    HANSA_CO_CHECK(co_await put_tags(std::move(keys)));
  }
}

io::Task<Result<void>> Copy::put_tags(std::vector<std::string> keys) {
  std::vector<meta::Put> batch;
  {
    HANSA_CO_TRY(const auto view, from_.snapshot());
    for (const std::string& key : keys) {
      HANSA_CO_TRY(const auto record, view->get(key));
      if (record == nullptr) co_return make_error(ErrorCode::internal, key + " went while it was copied");
      HANSA_CO_TRY(auto value, value_of(*record));
      batch.push_back({.key = key, .value = std::move(value), .lease = 0});
    }
  }
  co_return co_await put(std::move(batch));
}

}  // namespace

io::Task<Result<std::uint64_t>> copy_records(meta::MetadataStore& from, meta::etcd::Channel& to, std::string prefix) {
  meta::etcd::RangeRequest any{.key = prefix, .end = meta::etcd::prefix_end(prefix), .limit = 1};
  HANSA_CO_TRY(const auto there, co_await to.range(any, batch_deadline));
  if (there.count > 0) {
    co_return make_error(ErrorCode::exists,
                         "etcd holds records below " + prefix + " already; they are another registry's");
  }
  Copy copy(from, to, std::move(prefix));
  HANSA_CO_CHECK(co_await copy.all_but_tags());
  HANSA_CO_CHECK(co_await copy.tags());
  co_return copy.copied();
}

}  // namespace hansa::managed_etcd
