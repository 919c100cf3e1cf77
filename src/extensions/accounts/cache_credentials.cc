#include "extensions/accounts/cache_credentials.h"

#include <fmt/core.h>

#include <string_view>

#include "base/crypto/digest.h"
#include "base/crypto/mac.h"
#include "base/io/wait.h"
#include "catalog/catalog.h"

namespace hansa::accounts {
namespace {

constexpr std::size_t cache_id_bytes = 6;
constexpr std::size_t cache_secret_bytes = 24;

std::string cache_key(std::string_view id) {
  return std::string(keys::cache_credential_prefix).append(id);
}

bool is_site_name(std::string_view site) {
  return !site.empty() && site.size() <= max_site_name &&
         site.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string_view::npos;
}

Result<catalog::Plan> plan_cache_credential(const catalog::Planning& planning, const CacheCredentialRecord& record) {
  HANSA_TRY(const auto existing, planning.view.range(keys::cache_credential_prefix, "", max_cache_credentials));
  if (existing.size() >= max_cache_credentials) {
    return make_error(ErrorCode::too_many, Subject::request,
                      fmt::format("there are {} cache credentials; revoke unused ones", max_cache_credentials));
  }
  return catalog::plan_replace(planning, cache_key(record.id), 0, record);
}

Result<catalog::Plan> plan_cache_revocation(const catalog::Planning& planning, const std::string& id) {
  const std::string key = cache_key(id);
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(const auto stored, catalog::find_for_update<CacheCredentialRecord>(planning.view, key, commit));
  if (!stored) {
    return make_error(ErrorCode::not_found, Subject::request, "no cache credential has this id; see hansa cache list");
  }
  commit.deletes.push_back(key);
  return catalog::plan_of(std::move(commit));
}

Result<catalog::Plan> plan_cache_use(const catalog::Planning& planning, const std::string& id, bool in_use) {
  HANSA_TRY(auto stored, catalog::find_stored<CacheCredentialRecord>(planning.view, cache_key(id)));
  if (!stored || stored->record.in_use == in_use) return catalog::Plan{};
  stored->record.in_use = in_use;
  return catalog::plan_replace(planning, cache_key(id), stored->mod, stored->record);
}

Result<std::vector<CacheCredentialRecord>> read_cache_credentials(catalog::Snapshot& view) {
  // Concurrent creations can exceed the limit slightly.
  HANSA_TRY(const auto stored, view.range(keys::cache_credential_prefix, "", 2 * max_cache_credentials));
  std::vector<CacheCredentialRecord> records;
  for (const auto& entry : stored) {
    HANSA_TRY(records.emplace_back(), catalog::decode<CacheCredentialRecord>(entry.value));
  }
  return records;
}

}  // namespace

io::Task<Result<CacheCredentials::Created>> CacheCredentials::create(std::string site, bool trusted) {
  if (!is_site_name(site)) {
    co_return make_error(
        ErrorCode::invalid, Subject::request,
        fmt::format("the name of a site must have 1 to {} lower-case letters, digits and -_.", max_site_name));
  }
  const std::string secret = random_.hex(cache_secret_bytes);
  CacheCredentialRecord record;
  record.id = random_.hex(cache_id_bytes);
  record.hash = crypto::sha256_hex(secret);
  record.site = std::move(site);
  record.trusted = trusted;
  record.created_ms = io::unix_ms(catalog_.wall_time());
  catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_cache_credential(planning, record); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner), catalog::Weight::heavy));
  co_return Created{.record = record, .credential = record.id + "." + secret};
}

io::Task<Result<std::vector<CacheCredentialRecord>>> CacheCredentials::list() {
  co_return co_await catalog_.read(catalog::Freshness::current, io::Pool::query, read_cache_credentials);
}

io::Task<Result<std::vector<CacheCredentialRecord>>> CacheCredentials::list_recent() {
  co_return co_await catalog_.read(catalog::Freshness::local, io::Pool::query, read_cache_credentials);
}

Result<bool> CacheCredentials::any() {
  return catalog_.read(catalog::has_records, keys::cache_credential_prefix);
}

io::Task<Result<void>> CacheCredentials::revoke(std::string id) {
  catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_cache_revocation(planning, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return {};
}

io::Task<Result<void>> CacheCredentials::set_in_use(std::string id, bool in_use) {
  catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_cache_use(planning, id, in_use); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  co_return {};
}

CacheCredentials::Checked CacheCredentials::find(std::string credential, std::string client, bool recent) {
  const auto refusal = [] {
    return make_error(ErrorCode::denied, Subject::request,
                      "the credential of the cache node is wrong or has been revoked; see hansa cache create");
  };
  const std::string id = credential.substr(0, 2 * cache_id_bytes);
  if (credential.find_first_not_of("0123456789abcdef") != 2 * cache_id_bytes || credential[id.size()] != '.') {
    co_return refusal();
  }
  const std::string key = cache_key(id);
  std::shared_ptr<const CacheCredentialRecord> record;
  if (recent) {
    HANSA_CO_TRY(record, co_await reader_.read_recent<CacheCredentialRecord>(key));
  }
  if (record == nullptr) {
    HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, std::move(client)));
    HANSA_CO_TRY(record, co_await reader_.read<CacheCredentialRecord>(point, key));
  }
  const std::string hash = crypto::sha256_hex(credential.substr(id.size() + 1));
  if (record == nullptr || !crypto::equal_in_constant_time(record->hash, hash)) co_return refusal();
  if (record->suspended) {
    co_return make_error(ErrorCode::denied, Subject::request,
                         "a restore has suspended the credential of the cache node; see hansa cache enable");
  }
  co_return record;
}

}  // namespace hansa::accounts
