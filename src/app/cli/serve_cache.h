// `hansa serve` for a cache node.
#pragma once

#include <string>

#include "app/server/log.h"
#include "host/config/config.h"

namespace hansa::cli {

// Returns the configuration for `hansa serve [--join JOIN] [FILE]`, where either may be empty. The join URL of a cache
// node needs no file. Fails with ErrorCode::invalid if the URL does not fit the role in the file.
Result<config::Config> load_for_serving(const std::string& file, const std::string& join);

// Runs a cache node until it is stopped, and returns the exit code.
int serve_cache(const config::Config& config, io::Clock& clock, server::ServerLog& log);

}  // namespace hansa::cli
