// Finds the login that docker, podman or skopeo has stored for a registry. The functions block.
#pragma once

#include <string>

#include "base/json.h"
#include "base/result.h"

namespace hansa::cli {

struct StoredLogin {
  std::string encoded;  // "user:password" in base64. Empty if there is no login.
  std::string file;     // The file that has it, or that names its credential helper.
};

// Returns $XDG_CONFIG_HOME, or ~/.config.
std::string user_config_directory();

// Returns the object in `file`, or an empty one if the file is missing or empty.
Result<Json> read_login_file(const std::string& file);

// Returns the login for `host`, which is "name[:port]". If REGISTRY_AUTH_FILE or DOCKER_CONFIG is set, only that file
// counts. Otherwise the first login wins, in the order of containers-auth.json(5). Runs the credential helper that a
// file names, and fails if the helper does.
Result<StoredLogin> find_docker_login(const std::string& host);

}  // namespace hansa::cli
