// Ends the logins that a restore has brought back, and enables the API keys and credentials of cache nodes that it has
// suspended (extensions/backup/access/grants.h).
//
// Thread safety: the functions may be called concurrently. The coroutines also fail like catalog::Catalog::submit(),
// and can be repeated after an error.
#pragma once

#include <string>
#include <vector>

#include "extensions/accounts/accounts.h"

namespace hansa::accounts {

// Both enable the suspended credentials that match, and return their ids. An empty `id` or `user` matches all.
io::Task<Result<std::vector<std::string>>> enable_api_keys(catalog::Catalog& catalog, std::string id, std::string user);
io::Task<Result<std::vector<std::string>>> enable_cache_credentials(catalog::Catalog& catalog, std::string id);

// Ends all sessions and tokens of metadata that has gone back in time.
io::Task<Result<void>> end_restored_logins(Accounts& accounts);

}  // namespace hansa::accounts
