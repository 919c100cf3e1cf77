// Suspends all grants (grants.h) after a restore, and lets the operator list and resume them.
//
// Thread safety: the tasks may run on any executor, and their references must outlive them. They fail like
// catalog::Catalog::submit(), and can be repeated after an error.
#pragma once

#include <atomic>
#include <vector>

#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/accounts/accounts.h"
#include "host/api/route.h"

namespace hansa::backup {

// Suspends all grants, with one commit for each page of records. No node may serve until it has succeeded, because some
// grants are still valid before then.
io::Task<Result<void>> suspend_grants(catalog::Catalog& catalog);

// Ends all sessions and tokens of metadata that has gone back in time. With `suspend`, it also suspends all grants.
io::Task<Result<void>> end_restored_access(accounts::Accounts& accounts, bool suspend);

inline constexpr io::Duration suspension_check_interval = std::chrono::seconds(2);

// Keeps `is_suspended` true while some grant is suspended, and logs one warning. It ends once there is none, because
// grants are suspended only before a node serves. For the same reason it never returns to a page that had none.
io::Task<void> watch_suspension(catalog::Catalog& catalog, Logger& log, std::atomic<bool>& is_suspended);

// Adds the routes of operations.h.
void add_review_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog);

}  // namespace hansa::backup
