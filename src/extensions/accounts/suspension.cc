#include "extensions/accounts/suspension.h"

#include <functional>
#include <set>
#include <utility>

#include "extensions/accounts/stored.h"

namespace hansa::accounts {
namespace {

// Clears the flag of the selected records below `prefix`. Returns the ids of those that changed.
template <class Record>
io::Task<Result<std::vector<std::string>>> clear_suspended(catalog::Catalog& catalog, std::string_view prefix,
                                                           std::function<bool(const Record&)> selects) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  co_return co_await update_records<Record>(
      catalog, prefix, [&](Record& record) { return selects(record) && std::exchange(record.suspended, false); });
}

io::Task<Result<void>> end_all_sessions(Sessions& sessions) {
  ListQuery query;
  do {
    HANSA_CO_TRY(const auto page, co_await sessions.list(query));
    std::set<std::string> users;
    for (const SessionRecord& session : page.records) users.insert(session.user);
    for (const std::string& user : users) HANSA_CO_RETURN_IF_ERROR(co_await sessions.revoke_all(user));
    query.after = page.next;
  } while (!query.after.empty());
  co_return {};
}

}  // namespace

io::Task<Result<std::vector<std::string>>> enable_api_keys(catalog::Catalog& catalog, std::string id,
                                                           std::string user) {
  const auto selects = [id, user](const ApiKeyRecord& key) {
    return (id.empty() || key.id == id) && (user.empty() || key.user == user);
  };
  return clear_suspended<ApiKeyRecord>(catalog, keys::api_key_prefix, selects);
}

io::Task<Result<std::vector<std::string>>> enable_cache_credentials(catalog::Catalog& catalog, std::string id) {
  const auto selects = [id](const CacheCredentialRecord& record) { return id.empty() || record.id == id; };
  return clear_suspended<CacheCredentialRecord>(catalog, keys::cache_credential_prefix, selects);
}

io::Task<Result<void>> end_restored_logins(Accounts& accounts) {
  HANSA_CO_RETURN_IF_ERROR(co_await end_all_sessions(accounts.sessions()));
  HANSA_CO_RETURN_IF_ERROR(co_await accounts.signing_keys().rotate(Rotation::revoke_old));
  co_return {};
}

}  // namespace hansa::accounts
