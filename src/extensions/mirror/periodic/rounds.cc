#include "extensions/mirror/periodic/rounds.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/backoff.h"
#include "base/json_fields.h"
#include "base/rendezvous.h"
#include "base/size_text.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/records/key_names.h"

namespace hansa::mirror::periodic {

void for_fields(Is<RoundRecord> auto& record, auto field) {
  field("number", record.number);
  field("running", record.running);
  field("last", record.last);
  field("retries", record.retries);
  field("expiresMs", record.expires_ms);
  std::uint64_t done = record.done.to_ullong();
  field("done", done);
  if constexpr (field.reads) record.done = Shards(done);
  std::uint64_t judged = record.judged.to_ullong();
  field.sparse("judged", judged);
  if constexpr (field.reads) record.judged = Shards(judged);
  std::vector<std::size_t> used;
  if (record.running) used.assign(record.running->tally.used_entries.begin(), record.running->tally.used_entries.end());
  field.sparse("usedEntries", used);
  if constexpr (field.reads) {
    if (record.running) record.running->tally.used_entries.insert(used.begin(), used.end());
  }
  if (record.running) field.sparse("runningReason", record.running->tally.reason);
  if (record.last) field.sparse("lastReason", record.last->tally.reason);
}

namespace {

constexpr std::string_view round_prefix = catalog::key_name::sync;
constexpr std::size_t round_id_digits = 32;
constexpr io::Duration unused_record_lifetime = std::chrono::days(7);
constexpr std::size_t max_records_examined = 100;  // For expiry, in one commit.
constexpr io::Duration max_clock_difference = std::chrono::minutes(5);

oci::Digest sha256_of(std::string_view text) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
}

// Unlike std::hash, it is the same on all nodes.
std::uint64_t stable_hash(std::string_view text) {
  const oci::Digest digest = sha256_of(text);
  std::uint64_t value = 0;
  for (const std::byte byte : digest.hash().first(sizeof value))
    value = (value << 8U) | std::to_integer<unsigned>(byte);
  return value;
}

template <class T>
Json value_or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

RoundRecord decode_round(std::string_view value) {
  return decode_fields<RoundRecord>(value, Strictness::complete).value_or(RoundRecord{});
}

std::string encode_round(const RoundRecord& record, const std::string& operation) {
  return format_json(with_fields({{"op", operation}}, record));
}

}  // namespace

std::string round_key(const Upstream& upstream) {
  const UpstreamSettings& settings = upstream.settings;
  Json all = Json::array({upstream.client->identity(), settings.platforms, settings.only_signed,
                          settings.legacy_cosign_tags, settings.follow_deletions});
  for (const ContentSettings& entry : settings.content) {
    all.push_back(Json::array({entry.prefix, value_or_null(entry.tag_regex), value_or_null(entry.tag_exclude_regex),
                               value_or_null(entry.semver), entry.destination, entry.strip_prefix,
                               value_or_null(entry.platforms), entry.newest}));
  }
  if (!settings.exclude.empty()) all.push_back(Json::object({{"exclude", settings.exclude}}));
  return std::string(round_prefix) + sha256_of(format_json(all)).hex().substr(0, round_id_digits);
}

std::size_t shard_of(const oci::RepositoryName& remote) {
  return stable_hash(remote.text()) % shard_count;
}

Shards shards_of_node(const std::string& key, const std::string& self, const std::vector<std::string>& peers) {
  Shards own;
  for (std::size_t shard = 0; shard < shard_count; ++shard) {
    const std::uint64_t seed = rendezvous::seed(fmt::format("{}/{}", key, shard));
    const auto score = [seed](const std::string& node) { return rendezvous::score(seed, rendezvous::seed(node)); };
    own[shard] = std::ranges::none_of(peers, [&](const std::string& peer) { return score(peer) > score(self); });
  }
  return own;
}

io::Duration round_delay(const RoundRecord& record, io::Duration interval) {
  return record.retries == 0 ? interval : io::doubled(first_retry_delay, record.retries - 1, interval);
}

bool is_due(const RoundRecord& record, io::Duration interval, std::int64_t now_ms) {
  if (record.running || !record.last) return true;
  const std::int64_t age = now_ms - record.last->finished_ms;
  // A clock that was far ahead must not stop the sync until its time has come.
  return age >= io::milliseconds_in(round_delay(record, interval)) || -age > io::milliseconds_in(max_clock_difference);
}

std::optional<RoundRecord> merge_report(RoundRecord record, const RoundReport& report, std::int64_t now_ms) {
  if (report.number && *report.number != record.number) return std::nullopt;
  answers::SyncRound round{.started_ms = report.started_ms, .finished_ms = now_ms, .tally = report.common};
  const Shards before = record.done;
  for (const auto& [shard, tally] : report.shards) {
    if (record.done[shard]) continue;
    round.tally.add(tally);
    record.done.set(shard);
    record.judged.set(shard);
  }
  if (!report.number) {
    record.done.set();
  } else if (record.done == before) {
    return std::nullopt;
  } else if (record.running) {
    round.started_ms = std::min(round.started_ms, record.running->started_ms);
    round.tally.add(record.running->tally);
  }
  if (!record.done.all()) {
    record.running = std::move(round);
    return record;
  }
  if (record.judged.all()) round.tally.add(failures_of_idle_entries(round.tally, report.if_idle));
  const std::uint64_t retries = round.tally.retry ? record.retries + 1 : 0;
  return RoundRecord{
      .number = record.number + 1, .done = {}, .running = {}, .last = std::move(round), .retries = retries};
}

std::string problem_of(const RoundRecord& record, const std::string& upstream) {
  if (!record.last || record.last->tally.failed == 0) return {};
  const Tally& tally = record.last->tally;
  if (tally.retry && record.retries < retries_before_problem) return {};
  return fmt::format("found {} in the last sync of {}, which `hansa sync status` lists and `hansa sync run` repeats{}",
                     format_count(tally.failed, "failure", "failures"), upstream,
                     tally.reason.empty() ? "" : ": " + tally.reason);
}

Result<RoundRecord> read_round(catalog::Snapshot& view, const std::string& key) {
  HANSA_TRY(const auto row, view.get(key));
  return row ? decode_round(row->value) : RoundRecord{};
}

Result<catalog::Plan> plan_report(const catalog::Planning& planning, const std::string& key, io::Duration interval,
                                  const RoundReport& report) {
  const std::int64_t now_ms = catalog::wall_ms(planning);
  HANSA_TRY(RoundRecord before, read_round(planning.view, key));
  std::optional<RoundRecord> record = merge_report(std::move(before), report, now_ms);
  if (!record) return catalog::Plan{};
  record->expires_ms = now_ms + io::milliseconds_in(interval) + io::milliseconds_in(unused_record_lifetime);
  HANSA_TRY(const meta::Revision mod, planning.view.mod_of(key));
  catalog::Draft draft(planning.operation);
  draft.same(key, mod).put(key, encode_round(*record, planning.operation));
  HANSA_TRY(const auto rows, planning.view.range(round_prefix, {}, max_records_examined));
  for (const meta::KeyValue& row : rows) {
    if (row.key != key && decode_round(row.value).expires_ms < now_ms) draft.erase(row.key, row.mod);
  }
  return std::move(draft).plan();
}

}  // namespace hansa::mirror::periodic
