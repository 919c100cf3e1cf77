// The registries that commands reach over the network, and the file in which `hansa login` remembers them:
//
//   {"default": NAME, "registries": {NAME: {"auth": BASE64, "caFile": PATH, "certFile": PATH, "keyFile": PATH}}}
//
// Every member is optional. The functions that use the file block.
#pragma once

#include <functional>
#include <string>

#include "base/io/http_client.h"
#include "host/cli/docker_login.h"
#include "net/cloud/url.h"

namespace hansa::cli {

struct Remote {
  cloud::Endpoint endpoint;
  io::HttpTls tls;
  StoredLogin login = {};
};

bool is_loopback(const cloud::Endpoint& endpoint);
// Parses "[http://]HOST[:PORT][/PREFIX]". Refuses plain HTTP unless the host is a loopback address or "localhost".
Result<cloud::Endpoint> parse_registry(const std::string& text);
// Returns the shortest text that parse_registry() turns into `endpoint`.
std::string registry_name(const cloud::Endpoint& endpoint);

// Returns $HANSA_LOGINS_FILE, or hansa/logins.json in the user's configuration directory.
std::string logins_file();
// Lets `change` edit the file's object, whose "registries" is an object. Unless that fails, replaces the file
// atomically, with mode 0600. Concurrent commands take turns.
Result<void> change_logins(const std::function<Result<void>(Json&)>& change);

// Returns $HANSA_REGISTRY, or the default in the file, or an empty string. Fails if the variable is set but empty,
// because a script that forgot to fill it must not act on another registry.
Result<std::string> default_registry();

// Returns the registry with the files of `given`, and otherwise with the remembered ones. It has the remembered login,
// unless `given` has a client certificate.
Result<Remote> remembered_remote(const std::string& registry, io::HttpTls given);
// Gives `remote` the login of docker, podman or skopeo, if it has neither a login nor a client certificate.
Result<void> add_docker_login(Remote& remote);

}  // namespace hansa::cli
