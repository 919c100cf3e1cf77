// Finds the login that `docker login` has stored for a registry.
#pragma once

#include <string>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::cli {

// Returns the value of an Authorization field for `host`, which is "name[:port]". It reads the file that
// REGISTRY_AUTH_FILE names, or config.json in DOCKER_CONFIG or in ~/.docker, and runs the credential helper that the
// file names. Fails with ErrorCode::not_found if no login is stored.
io::Task<Result<std::string>> docker_authorization(std::string host);

}  // namespace hansa::cli
