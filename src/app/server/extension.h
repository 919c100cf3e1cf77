// An Extension connects one optional feature, such as scanning or events, to the server. server::Extensions owns them.
#pragma once

#include <vector>

#include "base/io/asio/event_loops.h"
#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/log.h"
#include "base/metrics/server_metrics.h"
#include "extensions/policy/current_settings.h"
#include "host/admin/verbs.h"
#include "host/api/route.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "registry/auth/audit.h"

namespace hansa::server {

// The referenced objects outlive every extension. The node has started, and existing storage has been imported.
struct ExtensionPorts {
  io::Clock& clock;
  io::Random& random;
  io::Disk& disk;
  io::asio::EventLoops& loops;
  Logger& log;
  auth::Audit audit;
  node::Node& node;
  policy::CurrentSettings& policies;  // They exist before the node starts, because retention needs them.
};

// All methods are called on the main thread and may block.
class Extension {
 public:
  virtual ~Extension() = default;
  // Called once, before the first request. An error ends the start. `config` is valid only during the call.
  virtual Result<void> start(const config::Config& config) = 0;
  // Applies the settings that can change at run time. After an error the previous settings must still be in effect.
  virtual Result<void> reload(const config::Config& /*fresh*/) { return {}; }
  // These three are called once, after start().
  virtual admin::Verbs admin_verbs() { return {}; }
  virtual std::vector<api::Route> routes() { return {}; }
  virtual void add_metrics(metrics::Registry& /*registry*/) {}
  // Ends background work and releases leases, also if start() failed or was not called. All requests have ended, and
  // the node and the event loops still run. The extension is destroyed after both have stopped.
  virtual void stop() {}
};

}  // namespace hansa::server
