#include "extensions/sites/index.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "base/strings.h"
#include "extensions/sites/state/entry.h"

namespace hansa::sites {
namespace {

constexpr io::Duration index_poll = std::chrono::milliseconds(5);
constexpr io::Duration max_index_wait = std::chrono::seconds(4);

std::uint64_t hash_of_text(const std::string& text) {
  return strings::parse_number<std::uint64_t>(crypto::sha256_hex(text).substr(0, 16), 16).value_or(0);
}

std::uint64_t hash_of_revocations(const Entry& entry) {
  std::string text = entry.key;
  for (const Revocation& one : entry.revocations)
    text += fmt::format("\n{} {} {}", one.source, one.time_ms, one.is_summary());
  return entry.revocations.empty() ? 0 : hash_of_text(text);
}

}  // namespace

Position position_of(const std::string& key) {
  return {hash_of_text(key) % bucket_count, key};
}

EntryIndex::EntryIndex(meta::MetadataStore& store, catalog::Catalog& catalog)
    : catalog_(catalog), feed_(store, [](std::string_view key) { return key.starts_with(entry_prefix); }) {}

std::uint64_t EntryIndex::State::revocations_of(const std::string& key) const {
  const auto found = items.find(position_of(key));
  return found == items.end() ? 0 : found->second.hashes[std::to_underlying(Aspect::revocations)];
}

void EntryIndex::State::apply(const Update& update) {
  const auto& [bucket, key] = update.position;
  const Item former = std::exchange(items[update.position], update.item);
  if (update.item.hashes == Item().hashes) items.erase(update.position);
  for (std::size_t i = 0; i < sums.size(); ++i) sums[i][bucket] += update.item.hashes[i] - former.hashes[i];
  recent.erase({former.revoked_ms, key});
  if (update.item.revoked_ms != 0) recent.emplace(update.item.revoked_ms, key);
  if (recent.size() > max_recent_revocations) recent.erase(recent.begin());
  for (const std::string& authority : update.authorities) {
    dependents[authority].insert(key);
    if (revocations_of(authority) != 0) unchecked.insert(key);
  }
  const auto affected = dependents.find(key);
  if (affected != dependents.end() && former.hashes[std::to_underlying(Aspect::revocations)] != revocations_of(key))
    unchecked.insert(affected->second.begin(), affected->second.end());
}

Result<std::vector<EntryIndex::Update>> EntryIndex::read_updates(catalog::Snapshot& view,
                                                                 const std::vector<std::string>& keys) {
  std::vector<Update> updates;
  for (const std::string& key : keys) {
    HANSA_TRY(const auto entry, catalog::find_record<Entry>(view, key));
    Update& update = updates.emplace_back(position_of(key.substr(entry_prefix.size())));
    if (!entry) continue;
    update.item.hashes = {hash_of_revocations(*entry), hash_of_text(format_json(entry_json(*entry)))};
    if (!entry->revocations.empty()) update.item.revoked_ms = entry->revocations.back().time_ms;
    update.authorities = entry->authorities();
  }
  return updates;
}

io::Task<Result<void>> EntryIndex::reload() {
  State fresh;
  for (catalog::RecordScan scan(entry_prefix); !scan.done();) {
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    auto read = [&scan](catalog::Snapshot& view) -> Result<std::vector<Update>> {
      HANSA_TRY(const auto page, scan.next(view));
      std::vector<std::string> keys;
      for (const meta::KeyValue& stored : page) keys.push_back(stored.key);
      return read_updates(view, keys);
    };
    HANSA_CO_TRY(const auto updates, co_await catalog_.read_view(io::Pool::metadata, std::move(read)));
    for (const Update& update : updates) fresh.apply(update);
  }
  state_ = std::move(fresh);
  co_return {};
}

io::Task<Result<void>> EntryIndex::follow() {
  HANSA_CO_RETURN_IF_ERROR(feed_.start(std::nullopt));
  while (true) {
    const jobs::FeedBatch batch = feed_.peek(catalog::records_per_scan_page);
    if (batch.rescan) HANSA_CO_RETURN_IF_ERROR(co_await reload());
    auto read = [&batch](catalog::Snapshot& view) { return read_updates(view, batch.keys); };
    HANSA_CO_TRY(const auto updates, co_await catalog_.read_view(io::Pool::metadata, std::move(read)));
    for (const Update& update : updates) state_.apply(update);
    feed_.acknowledge(batch);
    HANSA_CO_RETURN_IF_ERROR(co_await feed_.wait(std::chrono::hours(1)));
  }
}

io::Task<Result<void>> EntryIndex::catch_up() {
  HANSA_CO_TRY(const meta::Revision head, catalog_.read(&catalog::Snapshot::mod_of, meta::head_key));
  for (io::Duration waited{}; !feed_.has_processed(head); waited += index_poll) {
    if (waited >= max_index_wait)
      co_return make_error(ErrorCode::unavailable, "the node is still reading its records of access");
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(index_poll));
  }
  co_return {};
}

std::uint64_t EntryIndex::total() const {
  const Sums& all = sums(Aspect::everything);
  return std::accumulate(all.begin(), all.end(), std::uint64_t{0});
}

KeyHashes EntryIndex::recently_revoked() const {
  KeyHashes list;
  for (const auto& [time_ms, key] : state_.recent) list.emplace_back(key, state_.revocations_of(key));
  std::ranges::reverse(list);
  return list;
}

std::vector<std::string> EntryIndex::differing(const KeyHashes& revoked) const {
  std::vector<std::string> keys;
  for (const auto& [key, hash] : revoked) {
    if (state_.revocations_of(key) != hash) keys.push_back(key);
  }
  return keys;
}

std::vector<std::uint64_t> EntryIndex::hashes_in(Aspect aspect, std::size_t bucket) const {
  std::vector<std::uint64_t> hashes;
  const auto end = state_.items.lower_bound({bucket + 1, ""});
  for (auto item = state_.items.lower_bound({bucket, ""}); item != end; ++item) {
    if (const std::uint64_t hash = item->second.hashes[std::to_underlying(aspect)]) hashes.push_back(hash);
  }
  return hashes;
}

Query EntryIndex::query_for(Aspect aspect, const Sums& other, const Position& after) const {
  Query query{.aspect = aspect, .after = after};
  for (std::size_t bucket = after.first; bucket < bucket_count; ++bucket) {
    if (sums(aspect)[bucket] == other[bucket]) continue;
    const std::vector<std::uint64_t> hashes = hashes_in(aspect, bucket);
    if (!query.buckets.empty() && query.known.size() + hashes.size() > max_listed_hashes) break;
    query.buckets.push_back(bucket);
    query.known.insert(query.known.end(), hashes.begin(), hashes.end());
  }
  return query;
}

std::vector<std::string> EntryIndex::answer(const Query& query, std::size_t limit) const {
  const std::set<std::uint64_t> known(query.known.begin(), query.known.end());
  std::vector<std::string> keys;
  for (const std::size_t bucket : query.buckets) {
    auto item = state_.items.upper_bound(std::max(query.after, Position(bucket, "")));
    for (; item != state_.items.end() && item->first.first == bucket && keys.size() < limit; ++item) {
      const std::uint64_t hash = item->second.hashes[std::to_underlying(query.aspect)];
      if (hash != 0 && !known.contains(hash)) keys.push_back(item->first.second);
    }
  }
  return keys;
}

}  // namespace hansa::sites
