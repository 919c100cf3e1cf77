// Suspends all grants (grants.h) after a restore, and lets the operator list and resume them.
//
// Thread safety: the tasks may run on any executor, and their references must outlive them. They fail like
// catalog::Catalog::submit(), and can be repeated after an error.
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "extensions/accounts/accounts.h"
#include "registry/auth/audit.h"

namespace hansa::backup {

// No node may serve until it has succeeded, because it takes a commit for each page of records.
io::Task<Result<void>> suspend_grants(catalog::Catalog& catalog);

// Ends all sessions and tokens of metadata that has gone back in time. With `suspend`, it also suspends all grants.
io::Task<Result<void>> end_restored_access(accounts::Accounts& accounts, bool suspend);

// Answers the admin socket with one page of suspended grants: {"grants": [...], "next"}. `request` is a JSON object
// with "after", and with "kind", "id", "user" and "namespace", each of which narrows the result unless it is empty.
// With "resume", those grants are valid again.
io::Task<Result<std::string>> review_grants(catalog::Catalog& catalog, auth::Audit audit, std::string request);

}  // namespace hansa::backup
