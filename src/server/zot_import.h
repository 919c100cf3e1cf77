// Imports zot's metadata at startup, from where zot would have kept it with the same configuration: DynamoDB, Redis, or
// meta.db in the root directory.
//
// Call the functions on the main thread. They return early if `stop` returns true. A failure is only logged, because
// the images are complete without this data, and the next start tries again.
#pragma once

#include <functional>

#include "catalog/catalog.h"
#include "config/storage.h"
#include "node/node.h"
#include "server/member_bootstrap.h"

namespace hansa::server {

// Imports the download counts. Call it after the content was imported.
void import_zot_downloads(const ClusterEnvironment& environment, const config::Storage& storage,
                          catalog::Catalog& catalog, const std::function<bool()>& stop);

// Imports API keys, stars and bookmarks.
void import_zot_users(const ClusterEnvironment& environment, const config::Storage& storage,
                      accounts::Accounts& accounts, const std::function<bool()>& stop);

}  // namespace hansa::server
