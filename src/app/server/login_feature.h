// A LoginFeature connects one way of logging in to the server. server::Logins owns the features.
#pragma once

#include <vector>

#include "base/io/asio/event_loops.h"
#include "base/io/clock.h"
#include "base/io/random.h"
#include "base/log.h"
#include "base/metrics/server_metrics.h"
#include "host/api/route.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "registry/auth/audit.h"
#include "registry/auth/method.h"
#include "registry/auth/settings.h"

namespace hansa::server {

// The referenced objects outlive every feature. The node has started.
struct LoginPorts {
  io::Clock& clock;
  io::Random& random;
  io::asio::EventLoops& loops;
  Logger& log;
  auth::Audit audit;
  node::Node& node;
  const auth::UserDirectory& users;
};

// All methods but add_numbers() are called on the main thread and may block.
class LoginFeature {
 public:
  virtual ~LoginFeature() = default;
  // Adds this feature's methods to `settings`, at the start and on every reload. An error ends the start, or makes the
  // reload keep all previous settings. Running requests may still use the methods of an earlier call.
  virtual Result<void> configure(const config::Config& config, auth::AuthSettings& settings) = 0;
  // Called after configure() has succeeded for all features. Only now may this feature's routes change their behaviour.
  virtual void commit() {}
  // Called once, after the first configure().
  virtual std::vector<api::Route> routes() { return {}; }
  // Called on any event loop.
  virtual void add_numbers(metrics::NodeNumbers& /*numbers*/) const {}
  // Ends background work. All requests have ended, and the node and the event loops still run. The feature and its
  // methods are destroyed after the loops have stopped, and before the loops and the node are destroyed.
  virtual void stop() {}
};

}  // namespace hansa::server
