// The imports that a server makes when it takes zot's place: its directories, its bucket and its metadata. The metadata
// comes from where zot would have kept it with the same configuration: DynamoDB, Redis, or meta.db in the root
// directory.
//
// Call the functions on the main thread. They return early if `stop` returns true. A failure is only logged, because
// the images are complete without this data, and the next start tries again.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/accounts/accounts.h"
#include "extensions/migrate/importer/import.h"
#include "extensions/migrate/setup/import_kinds.h"
#include "host/config/config.h"
#include "host/config/storage.h"
#include "host/node/node.h"
#include "host/server/extension.h"

namespace hansa::server {

// Imports the download counts. Call it after the content was imported.
void import_zot_downloads(const SystemPorts& environment, const config::Storage& storage, catalog::Catalog& catalog,
                          const std::function<bool()>& stop);

// Imports API keys, stars and bookmarks.
void import_zot_users(const SystemPorts& environment, const config::Config& config, accounts::Accounts& accounts,
                      const std::function<bool()>& stop);

// Returns the names in the htpasswd file of `config`, if it has one. Fails if the file cannot be read.
Result<std::set<std::string>> htpasswd_users(const config::Config& config);

// The directories in which zot, with the same configuration, stored its images on local disks.
// Returns one import for the data directory, followed by one for each other rootDirectory of storage.subPaths that
// exists. Each takes only the repositories that zot served from its directory. REQUIRES: there is no bucket.
std::vector<importer::ImportOptions> in_place_imports(const config::Storage& storage);

// Connects the adoption of zot's bucket (extensions/migrate/adoption/adoption.h) to a node.

// Makes a node on a bucket adopt zot's repositories during its start.
void add_adoption(node::Options& options, const ImportKinds& kinds);

enum class AdoptionWork : std::uint8_t { adopt_changes, remove_originals };
// Returns a message of several lines. Fails with ErrorCode::precondition if something was skipped or kept.
io::Task<Result<std::string>> run_adoption(node::Node& node, ImportKinds kinds, AdoptionWork work);

}  // namespace hansa::server
