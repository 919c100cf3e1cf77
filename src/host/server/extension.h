// The one way in which an optional feature joins the program. An extension defines one ExtensionType in
// extensions/NAME/setup/extension.cc, and app/extension_list.h names it. extensions/README.md shows how.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/io/asio/event_loops.h"
#include "base/metrics/metrics.h"
#include "base/type_map.h"
#include "cluster/status/answers.h"
#include "host/api/route.h"
#include "host/config/feature.h"
#include "host/node/components.h"
#include "host/node/node.h"
#include "host/server/shared_rules.h"
#include "registry/auth/audit.h"
#include "registry/auth/settings.h"

namespace hansa::api {
class OpenApi;
}

namespace hansa::cli {
class Commands;
}

namespace hansa::server {

class ServiceChecks;

// The I/O of a server. It outlives the node and all extensions.
struct SystemPorts {
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  io::asio::EventLoops& loops;
  Logger& log;
};

// What a server with a running node offers to its extensions. It outlives them.
struct Host : SystemPorts {
  auth::Audit audit;
  node::Node& node;
  const auth::UserDirectory& users;
  std::function<void(std::string)> set_activity;  // Tells clients and operators what a long start is doing.
  std::function<bool()> should_abort_start;       // A long start must poll it on the main thread.
  TypeMap services = {};                          // Pointers that an extension offers to later ones.
};

// What the server serves. Extensions add to it during their start. The functions may be called on any event loop.
struct Endpoints {
  metrics::Registry& metrics;
  registry::Registry* registry;  // The one behind the distribution API. An extension may put a decorator here.
  // See node::Node::cluster_status(). It may be decorated too.
  std::function<io::Task<Result<answers::ClusterStatus>>()> status;
  std::vector<api::Route> routes = {};  // For the network and the admin socket. See host/api/admin/route.h.
  std::vector<std::function<http::Handler(http::Handler)>> filters = {};  // Each wraps the network's handler.
  // Returns "", or why clients should use another node, as the end of a sentence that begins with "this node".
  // /readyz then fails and shows the text to anyone. The start of the service and the other members do not wait for it.
  std::function<std::string()> closed_reason = [] { return std::string(); };
};

// The part of an extension that lives in a server. All methods are called on the main thread and may block. The server
// calls each method on all extensions in the order of the list, and stop() and the destructors in reverse.
class Extension {
 public:
  virtual ~Extension() = default;

  // Adds ways to log in to `settings`, before start() and on every reload. An error ends the start, or makes the reload
  // keep the previous logins of all extensions. Running requests may still use the methods of an earlier call.
  virtual Result<void> prepare_logins(const config::Config& /*config*/, auth::AuthSettings& /*settings*/) { return {}; }
  // Called after prepare_logins() has succeeded for all. Only now may the extension's routes change their behaviour.
  virtual void commit_logins() {}

  // Called once, before the first request. An error ends the start. `config` outlives the extension.
  virtual Result<void> start(const config::Config& /*config*/, Endpoints& /*endpoints*/) { return {}; }
  // Applies those settings of `fresh` that can change at run time, and copies them to `running`. After an error the
  // previous ones must still be in effect. ErrorCode::precondition says that the change needs a restart.
  virtual Result<void> reload(const config::Config& /*fresh*/, config::Config& /*running*/) { return {}; }

  // Ends background work and releases leases, also if start() failed or was not called. All requests have ended, and
  // the node and the event loops still run. The extension is destroyed after both have stopped.
  virtual void stop() {}
};

// Describes an extension to the program. Each member may be null.
struct ExtensionType {
  const config::Feature* feature = nullptr;  // Its keys.
  // Adds parts or settings to a node that is about to start. `server` is null for the node of a command.
  Result<void> (*configure_node)(const config::Config& config, const SystemPorts* server,
                                 node::Options& options) = nullptr;
  std::unique_ptr<Extension> (*make)(Host& host) = nullptr;  // Usually make_extension<T>.
  // Declares for each of its keys whether all members must agree on it. It may read files.
  void (*declare_keys)(const config::Config& config, Agreement& keys) = nullptr;
  // For `hansa verify`. A file that cannot be read is only a warning, because the server may run on another machine.
  Result<void> (*verify)(const config::Config& config, std::vector<std::string>& warnings) = nullptr;
  // For `hansa verify --connect`.
  void (*check_services)(const config::Config& config, ServiceChecks& checks) = nullptr;
  void (*add_commands)(cli::Commands& commands) = nullptr;
  void (*add_operations)(api::OpenApi& api) = nullptr;  // Those that clients may use.
};

template <class T>
std::unique_ptr<Extension> make_extension(Host& host) {
  return std::make_unique<T>(host);
}

// Sets the extensions of this program and installs their keys. Call it once, at the start of main().
void install_extensions(std::vector<const ExtensionType*> types);
std::span<const ExtensionType* const> extension_types();

}  // namespace hansa::server
