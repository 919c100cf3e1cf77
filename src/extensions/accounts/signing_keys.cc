#include "extensions/accounts/signing_keys.h"

#include <algorithm>

#include "base/crypto/mac.h"
#include "catalog/catalog.h"

namespace hansa::accounts {
namespace {

using KeyEntry = SigningKeysRecord::Key;

constexpr std::size_t signing_id_bytes = 6;
constexpr std::size_t signing_salt_bytes = 32;

// `record` is null before the first rotation.
const std::vector<KeyEntry>& entries_of(const SigningKeysRecord* record) {
  static const std::vector<KeyEntry> initial = {{.id = "initial", .salt = "", .created_ms = 0, .retired_ms = 0}};
  return record != nullptr ? record->keys : initial;
}

bool still_verifies(const KeyEntry& key, std::int64_t now_ms) {
  return key.retired_ms == 0 || now_ms - key.retired_ms < io::milliseconds_in(retired_key_lifetime);
}

bool rotation_is_due(const SigningKeysRecord* record, std::int64_t now_ms) {
  return record == nullptr || now_ms - record->keys.back().created_ms >= io::milliseconds_in(signing_key_lifetime);
}

Result<catalog::Plan> plan_rotation(const catalog::Planning& planning, Rotation rotation, KeyEntry fresh) {
  const std::int64_t now_ms = io::unix_ms(planning.wall);
  const std::string key(keys::signing_keys);
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(const auto stored, catalog::find_for_update<SigningKeysRecord>(planning.view, key, commit));
  const SigningKeysRecord* const before = stored ? &*stored : nullptr;
  if (rotation == Rotation::if_due && !rotation_is_due(before, now_ms)) return catalog::Plan{};
  SigningKeysRecord record = stored.value_or(SigningKeysRecord{});
  record.keys = entries_of(before);
  record.keys.back().retired_ms = now_ms;
  std::erase_if(record.keys,
                [&](const KeyEntry& old) { return rotation == Rotation::revoke_old || !still_verifies(old, now_ms); });
  if (record.keys.size() >= max_signing_keys) record.keys.erase(record.keys.begin());
  if (rotation == Rotation::revoke_old) record.revoked_until.clear();
  fresh.created_ms = now_ms;
  record.keys.push_back(std::move(fresh));
  catalog::put_record(commit, key, record);
  return catalog::plan_of(std::move(commit));
}

}  // namespace

auth::SigningKey StoredSigningKeys::derive(const KeyEntry& key) const {
  const auto salted = [&key](const std::string& secret) {
    return crypto::hmac_sha256(secret, "signing key " + key.id + " " + key.salt);
  };
  return {.id = key.id, .secret = node_secret_.derive(salted)};
}

// `presented` has the meaning of `key` in registry::RecordReader::begin().
io::Task<registry::RecordReader::Found<SigningKeysRecord>> StoredSigningKeys::read_fresh(std::string presented,
                                                                                         std::string client) {
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(presented, std::move(client)));
  co_return co_await reader_.read<SigningKeysRecord>(point, std::string(keys::signing_keys));
}

io::Task<Result<auth::SigningKey>> StoredSigningKeys::current() {
  HANSA_CO_TRY(const auto record, co_await reader_.read_recent<SigningKeysRecord>(std::string(keys::signing_keys)));
  co_return derive(entries_of(record.get()).back());
}

io::Task<Result<std::optional<auth::SigningKey>>> StoredSigningKeys::find(std::string id, std::string client) {
  HANSA_CO_TRY(auto record, co_await reader_.read_recent<SigningKeysRecord>(std::string(keys::signing_keys)));
  if (std::ranges::count(entries_of(record.get()), id, &KeyEntry::id) == 0) {
    // Another node may just have rotated. No record has this key, so the request counts as an unknown credential.
    HANSA_CO_TRY(record, co_await read_fresh(std::string(keys::signing_keys) + "/unknown", std::move(client)));
  }
  const auto& entries = entries_of(record.get());
  const auto found = std::ranges::find(entries, id, &KeyEntry::id);
  if (found == entries.end() || !still_verifies(*found, io::unix_ms(catalog_.wall_time()))) {
    co_return std::optional<auth::SigningKey>();
  }
  auth::SigningKey key = derive(*found);
  if (record != nullptr) key.revoked_until = {record, &record->revoked_until};
  co_return std::optional(std::move(key));
}

io::Task<Result<std::vector<KeyEntry>>> StoredSigningKeys::list() {
  HANSA_CO_TRY(const auto record, co_await read_fresh(std::string(keys::signing_keys)));
  std::vector<KeyEntry> entries = entries_of(record.get());
  const std::int64_t now_ms = io::unix_ms(catalog_.wall_time());
  std::erase_if(entries, [now_ms](const KeyEntry& key) { return !still_verifies(key, now_ms); });
  co_return entries;
}

io::Task<Result<bool>> StoredSigningKeys::is_due() {
  HANSA_CO_TRY(const auto record, co_await reader_.read_recent<SigningKeysRecord>(std::string(keys::signing_keys)));
  co_return rotation_is_due(record.get(), io::unix_ms(catalog_.wall_time()));
}

io::Task<Result<std::string>> StoredSigningKeys::rotate(Rotation rotation) {
  const KeyEntry fresh{.id = random_.hex(signing_id_bytes), .salt = random_.hex(signing_salt_bytes)};
  catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_rotation(planning, rotation, fresh);
  };
  HANSA_CO_TRY(const auto submitted, co_await catalog_.submit(std::move(planner)));
  co_return submitted.changed ? fresh.id : std::string();
}

io::Task<Result<void>> StoredSigningKeys::revoke_tokens(std::string user) {
  const KeyEntry fresh{.id = random_.hex(signing_id_bytes), .salt = random_.hex(signing_salt_bytes)};
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    const std::int64_t now_ms = io::unix_ms(planning.wall);
    const std::string key(keys::signing_keys);
    meta::Commit commit = catalog::empty_commit(planning);
    HANSA_TRY(const auto stored, catalog::find_for_update<SigningKeysRecord>(planning.view, key, commit));
    SigningKeysRecord record = stored.value_or(SigningKeysRecord{});
    record.keys = entries_of(stored ? &*stored : nullptr);
    const std::int64_t obsolete_ms = now_ms - io::milliseconds_in(retired_key_lifetime);
    std::erase_if(record.revoked_until, [obsolete_ms](const auto& entry) { return entry.second < obsolete_ms; });
    record.revoked_until[user] = std::max(record.revoked_until[user], now_ms);
    std::size_t bytes = 0;
    for (const auto& [name, until] : record.revoked_until) bytes += name.size();
    if (bytes > max_revoked_name_bytes) return plan_rotation(planning, Rotation::revoke_old, fresh);
    catalog::put_record(commit, key, record);
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return {};
}

}  // namespace hansa::accounts
