#include "extensions/accounts/key_usage.h"

#include <algorithm>
#include <utility>

#include "extensions/accounts/account_edit.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/times.h"

namespace hansa::accounts {
namespace {

bool is_newer_use(const ApiKeyRecord& key, std::int64_t used_ms) {
  return key.last_used_ms == 0 || used_ms - key.last_used_ms >= milliseconds_in(last_use_precision);
}

// The comparison of each record keeps this from restoring a key that was revoked meanwhile.
Result<catalog::Plan> plan_store_uses(const catalog::Planning& planning,
                                      const std::map<std::string, std::int64_t>& uses) {
  meta::Commit commit = empty_commit(planning);
  for (const auto& [id, used_ms] : uses) {
    HANSA_TRY(auto key, find_for_update<ApiKeyRecord>(planning.view, keys::api_key(id), commit));
    if (!key || !is_newer_use(*key, used_ms)) continue;
    key->last_used_ms = used_ms;
    put_record(commit, keys::api_key(id), *std::move(key));
  }
  return plan_of(std::move(commit));
}

}  // namespace

void KeyUsage::note(const ApiKeyRecord& key, std::int64_t now_ms) {
  if (!is_newer_use(key, now_ms)) return;
  const MutexLock guard(mutex_);
  pending_[key.id] = now_ms;
}

std::int64_t KeyUsage::last_use(const ApiKeyRecord& key) const {
  const MutexLock guard(mutex_);
  const auto found = pending_.find(key.id);
  return found == pending_.end() ? key.last_used_ms : std::max(key.last_used_ms, found->second);
}

KeyUsage::Times KeyUsage::next_batch() const {
  const MutexLock guard(mutex_);
  Times batch;
  for (auto use = pending_.begin(); use != pending_.end() && batch.size() < max_keys_per_edit; ++use)
    batch.insert(*use);
  return batch;
}

io::Task<Result<void>> KeyUsage::flush() {
  for (std::size_t stored = 0; stored < max_api_keys; stored += max_keys_per_edit) {
    const Times batch = next_batch();
    if (batch.empty()) break;
    catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_store_uses(planning, batch); };
    HANSA_CO_CHECK(co_await catalog_.submit(std::move(planner)));
    const MutexLock guard(mutex_);
    for (const auto& use : batch) pending_.erase(use.first);
  }
  co_return Result<void>{};
}

}  // namespace hansa::accounts
