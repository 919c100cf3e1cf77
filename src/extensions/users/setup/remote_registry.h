// RemoteRegistry lets a command use the REST API of a registry from any machine, with the login that docker stored. It
// knows nothing about users, so any command can add its options and send its requests.
//
// Thread safety: use it on the main thread. Its methods block.
#pragma once

#include <memory>
#include <string>

#include "base/io/asio/event_loops.h"
#include "base/io/http_client.h"
#include "base/json.h"
#include "host/cli/commands.h"
#include "net/cloud/url.h"

namespace hansa::cli {

struct RemoteOptions {
  std::string registry;  // "[http://]HOST[:PORT][/PREFIX]". Empty if the command is to use the admin socket.
  std::string ca_file;
  std::string certificate_file;  // If set, it takes the place of the stored login.
  std::string key_file;
  bool may_be_anonymous = false;  // A missing login is then left for the registry to refuse.
};

// Adds --registry and the options for TLS to `verb`, and returns the former.
CLI::Option* add_remote_options(CLI::App& verb, RemoteOptions& options);

class RemoteRegistry {
 public:
  // Finds the login, and sends nothing. Refuses plain HTTP unless the host is a loopback address or "localhost".
  static Result<std::unique_ptr<RemoteRegistry>> open(const RemoteOptions& options);

  // Sends one request and returns the object of a successful response. `target` starts with '/'. A null `body` is not
  // sent. It follows no redirect. A failure has the registry's own description, and a transient code if another
  // attempt may succeed.
  Result<Json> request(const std::string& method, const std::string& target, const Json& body = nullptr);
  const std::string& host() const { return endpoint_.authority; }

 private:
  RemoteRegistry(cloud::Endpoint endpoint, const RemoteOptions& options);

  const cloud::Endpoint endpoint_;
  io::HttpTls tls_;
  io::asio::EventLoops loops_{1};
  const std::unique_ptr<io::HttpClient> http_;
  std::string authorization_;
};

}  // namespace hansa::cli
