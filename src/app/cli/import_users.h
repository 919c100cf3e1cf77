// The part of `hansa import` that takes over API keys, stars and bookmarks from the meta.db of a zot root directory.
#pragma once

#include <string>

#include "app/cli/offline_node.h"
#include "base/log.h"
#include "base/result.h"
#include "host/config/config.h"

namespace hansa::cli {

// Imports from `source`/meta.db and prints a summary. Fails if the file is missing or a user's data was skipped.
Result<void> import_users(OfflineNode& offline, const config::Config& config, const std::string& source, Logger& log);

}  // namespace hansa::cli
