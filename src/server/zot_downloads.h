// Imports zot's download counts at startup, from where zot would have kept them with the same configuration: DynamoDB,
// Redis, or meta.db in the root directory.
#pragma once

#include <functional>

#include "catalog/catalog.h"
#include "config/storage.h"
#include "server/member_bootstrap.h"

namespace hansa::server {

// Call it on the main thread, after the content was imported. It returns early if `stop` returns true. A failure is
// only logged, because the images are complete without the counts, and the next start tries again.
void import_zot_downloads(const ClusterEnvironment& environment, const config::Storage& storage,
                          catalog::Catalog& catalog, const std::function<bool()>& stop);

}  // namespace hansa::server
