// Suspends API keys, robots and the credentials of cache nodes, and enables them again. A restore brings back some that
// may have been revoked since, so the operator can have them refused until each has been reviewed.
//
// Thread safety: the functions may be called concurrently. The coroutines also fail like catalog::Catalog::submit(),
// and can be repeated after an error.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "extensions/accounts/accounts.h"

namespace hansa::accounts {

// Returns the value of the record `key` with the credential suspended. Fails with ErrorCode::corrupt.
Result<std::string> suspended_credential(std::string_view key, std::string_view value);

// Both enable the suspended credentials that match, and return their ids. An empty `id` or `user` matches all.
io::Task<Result<std::vector<std::string>>> enable_api_keys(catalog::Catalog& catalog, std::string id, std::string user);
io::Task<Result<std::vector<std::string>>> enable_cache_credentials(catalog::Catalog& catalog, std::string id);

// Ends all sessions and tokens of metadata that has gone back in time, and with `suspend` suspends its credentials.
io::Task<Result<void>> end_restored_logins(Accounts& accounts, bool suspend);

}  // namespace hansa::accounts
