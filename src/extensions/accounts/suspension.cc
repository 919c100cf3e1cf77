#include "extensions/accounts/suspension.h"

#include <functional>
#include <set>
#include <utility>

#include "extensions/accounts/stored.h"

namespace hansa::accounts {
namespace {

template <class Record>
Result<std::string> with_suspension(std::string_view value) {
  HANSA_TRY(Record record, decode<Record>(value));
  record.suspended = true;
  return encode(record);
}

// Sets the flag of the selected records below `prefix`. Returns the ids of those that changed.
template <class Record>
io::Task<Result<std::vector<std::string>>> set_suspended(catalog::Catalog& catalog, std::string_view prefix,
                                                         bool suspended, std::function<bool(const Record&)> selects) {
  HANSA_CO_CHECK(co_await catalog.barrier());
  co_return co_await update_records<Record>(catalog, prefix, [&](Record& record) {
    return selects(record) && std::exchange(record.suspended, suspended) != suspended;
  });
}

io::Task<Result<void>> end_all_sessions(Sessions& sessions) {
  ListQuery query;
  do {
    HANSA_CO_TRY(const auto page, co_await sessions.list(query));
    std::set<std::string> users;
    for (const SessionRecord& session : page.records) users.insert(session.user);
    for (const std::string& user : users) HANSA_CO_CHECK(co_await sessions.revoke_all(user));
    query.after = page.next;
  } while (!query.after.empty());
  co_return Result<void>{};
}

}  // namespace

Result<std::string> suspended_credential(std::string_view key, std::string_view value) {
  if (key.starts_with(keys::api_key_prefix)) return with_suspension<ApiKeyRecord>(value);
  if (key.starts_with(keys::cache_credential_prefix)) return with_suspension<CacheCredentialRecord>(value);
  if (key.starts_with(keys::robot_prefix)) return with_suspension<RobotRecord>(value);
  return make_error(ErrorCode::internal, "the record " + std::string(key) + " cannot be suspended");
}

io::Task<Result<std::vector<std::string>>> enable_api_keys(catalog::Catalog& catalog, std::string id,
                                                           std::string user) {
  const auto selects = [id, user](const ApiKeyRecord& key) {
    return (id.empty() || key.id == id) && (user.empty() || key.user == user);
  };
  return set_suspended<ApiKeyRecord>(catalog, keys::api_key_prefix, false, selects);
}

io::Task<Result<std::vector<std::string>>> enable_cache_credentials(catalog::Catalog& catalog, std::string id) {
  const auto selects = [id](const CacheCredentialRecord& record) { return id.empty() || record.id == id; };
  return set_suspended<CacheCredentialRecord>(catalog, keys::cache_credential_prefix, false, selects);
}

io::Task<Result<void>> end_restored_logins(Accounts& accounts, bool suspend) {
  HANSA_CO_CHECK(co_await end_all_sessions(accounts.sessions()));
  HANSA_CO_CHECK(co_await accounts.signing_keys().rotate(Rotation::revoke_old));
  if (!suspend) co_return Result<void>{};
  const auto all = [](const auto&) { return true; };
  catalog::Catalog& catalog = accounts.catalog();
  HANSA_CO_CHECK(co_await set_suspended<ApiKeyRecord>(catalog, keys::api_key_prefix, true, all));
  HANSA_CO_CHECK(co_await set_suspended<CacheCredentialRecord>(catalog, keys::cache_credential_prefix, true, all));
  HANSA_CO_CHECK(co_await set_suspended<RobotRecord>(catalog, keys::robot_prefix, true, all));
  co_return Result<void>{};
}

}  // namespace hansa::accounts
